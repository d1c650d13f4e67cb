"""The formats of Elasticsearch and OpenSearch."""
