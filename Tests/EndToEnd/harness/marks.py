"""Markers for single cases of a parametrized test."""
import pytest


def core(*values):
    return pytest.param(*values, marks=pytest.mark.core)


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)
