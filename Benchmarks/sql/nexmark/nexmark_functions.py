"""The Python function of q14."""


def count_char(text: str, character: str) -> int:
    return text.count(character)
