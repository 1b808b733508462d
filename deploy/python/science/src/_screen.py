"""matplotlib's default backend in a task. A figure that would appear in a window is saved as figure-N.png."""

import os
import sys
from itertools import count
from types import ModuleType
from typing import NoReturn

import matplotlib
from matplotlib._pylab_helpers import Gcf
from matplotlib.backend_bases import FigureManagerBase
from matplotlib.backends import BackendFilter, backend_registry
from matplotlib.backends.backend_agg import FigureCanvasAgg
from matplotlib.figure import Figure
from matplotlib.texmanager import TexManager
from PIL import Image

_unused_paths = (path for path in map("/out/figure-{}.png".format, count(1)) if not os.path.exists(path))


class FigureManager(FigureManagerBase):
    _path = ""

    def show(self) -> None:
        self._path = self._path or next(_unused_paths)
        listeners = self.canvas.callbacks.callbacks.get("draw_event", {}).values()
        if any(getattr(listener(), "__qualname__", "") == "Animation._start" for listener in listeners):
            print('A task cannot play an animation. To compute its frames, call its save("movie.gif").', file=sys.stderr)
        self.canvas.figure.savefig(self._path)

    @classmethod
    def pyplot_show(cls, *, block: bool | None = None) -> None:
        for manager in sorted(Gcf.get_all_fig_managers(), key=lambda manager: manager.num):
            manager.show()
        if block or (block is None and not matplotlib.is_interactive()):
            Gcf.destroy_all()  # as when the user closes the windows


class FigureCanvas(FigureCanvasAgg):
    manager_class = FigureManager

    def start_event_loop(self, timeout: float = 0) -> None:
        if timeout <= 0:
            _no_input()


def _no_input(*_: object, **__: object) -> NoReturn:
    raise RuntimeError("A task has no window, so it cannot wait for a click or a key. Remove this call.")


def _show_image(image: Image.Image, title: object = None) -> None:
    image.convert("RGBA").save(next(_unused_paths))


def _no_latex(*_: object) -> NoReturn:
    raise RuntimeError("A task has no LaTeX. Turn off text.usetex, and matplotlib will typeset the formulas itself.")


def install() -> None:
    """Makes this backend the default, and the replacement for those that open windows."""
    load = backend_registry.load_backend_module

    def load_without_window(name: str) -> ModuleType:
        if name.lower() in backend_registry.list_builtin(BackendFilter.INTERACTIVE):
            print(f"A task has no window for {name}, so show() saves each figure as figure-N.png.", file=sys.stderr)
            return sys.modules[__name__]
        module: ModuleType = load(name)
        return module

    backend_registry.load_backend_module = load_without_window
    Figure.ginput = _no_input
    Image.Image.show = _show_image
    TexManager.__new__ = _no_latex
    matplotlib.use("module://_screen")
