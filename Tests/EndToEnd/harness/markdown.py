"""Code examples in the manual."""
import re


def code_blocks(text):
    """The label and the code of each fenced block."""
    return re.findall(r"(?ms)^```([^\n]*)\n(.*?)^```$", text)
