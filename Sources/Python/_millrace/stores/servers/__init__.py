"""What the stores with a server share: MySQL, MongoDB and Elasticsearch."""
