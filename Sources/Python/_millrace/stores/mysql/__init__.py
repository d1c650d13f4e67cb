"""The format jdbc for MySQL and MariaDB."""
