"""The documentation site: `make docs` builds it."""

from importlib.metadata import version as version_of

project = "straybit"
copyright = "the straybit contributors"
version = release = version_of("straybit")

extensions = ["myst_parser", "sphinx_click"]
exclude_patterns = ["_build"]
myst_heading_anchors = 4
default_role = "code"  # docstrings are Markdown-like: `name` is code

html_theme = "furo"
html_title = "straybit"
html_show_sphinx = False
