"""Run Python functions, scripts and WebAssembly programs on a Sheaf cluster, or on this machine's cores.

import sheaf

cluster = sheaf.connect()  # or sheaf.local()
table = cluster.map(simulate, beta=[0.1, 0.2, 0.3], seed=range(1000))
table.to_csv("out.csv")
"""

from concurrent.futures import as_completed, wait

from ._cluster import Cluster, connect, local
from ._errors import CannotTravel, Error, Stopped, TaskError, TravelWarning
from ._followed import Plot
from ._luggage import what_travels
from ._rounds import Round, Run
from ._row import Row
from ._stream import Result
from ._table import Table
from ._task import enough, report

__all__ = [
    "CannotTravel",
    "Cluster",
    "Error",
    "Plot",
    "Result",
    "Round",
    "Row",
    "Run",
    "Stopped",
    "Table",
    "TaskError",
    "TravelWarning",
    "as_completed",
    "connect",
    "enough",
    "local",
    "report",
    "wait",
    "what_travels",
]
