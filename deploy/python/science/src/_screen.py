"""matplotlib's default backend in a task. A figure that would appear in a window is saved as figure-N.png."""

import os
from itertools import count

import matplotlib
from matplotlib._pylab_helpers import Gcf
from matplotlib.backend_bases import FigureManagerBase
from matplotlib.backends.backend_agg import FigureCanvasAgg

_unused_paths = (path for path in map("/out/figure-{}.png".format, count(1)) if not os.path.exists(path))


class FigureManager(FigureManagerBase):
    _path = ""

    def show(self) -> None:
        self._path = self._path or next(_unused_paths)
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
            raise RuntimeError("A task has no window, so it cannot wait for a click or a key. Remove this call.")
