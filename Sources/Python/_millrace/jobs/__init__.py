"""What a submitted job needs on its workers: requirements, archives and a usable interpreter."""
