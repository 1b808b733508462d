"""Sphinx's settings for the manual. The pages stay plain Markdown, so they also work in a checkout."""

import posixpath
import re
from collections.abc import Callable
from typing import Protocol

REPOSITORY = "https://github.com/sheafgrid/sheaf"
RELATIVE_LINK = re.compile(r"(?<=\]\()\.\./[^)\s]+")
LISTED_PAGE = re.compile(r"^\| \[(.+?)\]\(([\w/-]+)\.md\)", re.MULTILINE)

project = "Sheaf"
root_doc = "README"
extensions = ["myst_parser"]
myst_heading_anchors = 6
highlight_language = "text"
smartquotes = False  # they would turn the hyphens of a flag into a dash

html_theme = "furo"
html_title = "Sheaf"
html_static_path = ["manual.css"]
html_css_files = ["manual.css"]
html_extra_path = ["index.html"]
html_copy_source = False
html_show_copyright = False
html_use_index = False


class Sphinx(Protocol):
    """The part of Sphinx's application that this file uses."""

    def connect(self, event: str, callback: Callable[..., None]) -> int: ...


def link_to_repository(_app: Sphinx, page: str, source: list[str]) -> None:
    """Send links to files outside the manual to the repository, since the site does not contain those files."""

    def destination(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page), link[0]))
        return link[0] if path.startswith("docs/") else f"{REPOSITORY}/blob/main/{path}"

    source[0] = RELATIVE_LINK.sub(destination, source[0])


def add_navigation(_app: Sphinx, page: str, source: list[str]) -> None:
    """Build the sidebar from the first page's tables. Sphinx then reports any page that the tables omit."""
    if page != root_doc:
        return
    for section in source[0].split("\n## ")[1:]:
        heading = section.splitlines()[0]
        entries = "\n".join(f"{title} <{name}>" for title, name in LISTED_PAGE.findall(section))
        source[0] += f"\n```{{toctree}}\n:hidden:\n:caption: {heading}\n\n{entries}\n```\n"


def setup(app: Sphinx) -> None:
    app.connect("source-read", link_to_repository)
    app.connect("source-read", add_navigation)
