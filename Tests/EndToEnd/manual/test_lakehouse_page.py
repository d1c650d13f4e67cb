"""The tutorial that takes a PostgreSQL table to a dashboard and an Iceberg table."""


def test_lakehouse_tutorial(script):
    script("lakehouse_tutorial.py", timeout=400)
