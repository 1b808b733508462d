"""Run Python functions, scripts and WebAssembly programs on a Sheaf cluster, or on this machine's cores.

import sheaf

cluster = sheaf.connect()  # or sheaf.local()
table = cluster.map(simulate, beta=[0.1, 0.2, 0.3], seed=range(1000))
table.to_csv("out.csv")
"""

from concurrent.futures import as_completed, wait

from ._cluster import Cluster, connect, local
from ._errors import CannotTravel, Error, Stopped, TaskError, TravelWarning, Unchecked
from ._followed import Plot
from ._luggage import what_travels
from ._rounds import Round, Run
from ._row import Row
from ._statement import Statement, weakest_statement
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
    "Statement",
    "Stopped",
    "Table",
    "TaskError",
    "TravelWarning",
    "Unchecked",
    "as_completed",
    "connect",
    "enough",
    "local",
    "report",
    "wait",
    "weakest_statement",
    "what_travels",
]
