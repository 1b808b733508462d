"""Common uses of pandas."""

import io

import pandas as pd

table = pd.read_csv(io.StringIO("day,kind,n,x\n" + "2020-01-01,a,1,0.5\n2020-01-02,b,2,\n" * 9), parse_dates=["day"])
table["y"] = table.x.fillna(0).rolling(2).mean() * table.n.apply(float)
groups = table.groupby(["kind", "n"]).y.agg(["mean", "std", "sum", "size"]).reset_index()
merged = pd.concat([table, table[table.kind == "a"]]).merge(groups).sort_values("y").dropna()
str([merged.describe(), merged.loc[:, "n"].value_counts(), merged.iloc[0], pd.crosstab(table.kind, table.n)])
pd.DataFrame(merged.to_dict("records")).to_csv()
