"""Cross-validates a random forest on handwritten digits, and draws which digits it confuses."""

import sys

import matplotlib.pyplot as plt
import pandas as pd
from scipy import stats
from sklearn.ensemble import RandomForestClassifier
from sklearn.model_selection import cross_val_predict

digits = pd.read_csv("digits.csv", header=None)
labels = digits.pop(64)
forest = RandomForestClassifier(n_estimators=int(sys.argv[1]), random_state=0)
predicted = cross_val_predict(forest, digits, labels, cv=5)

test = stats.binomtest((predicted == labels).sum(), len(labels))
low, high = test.proportion_ci()
print(f"accuracy {test.statistic:.4f}, with 95% confidence from {low:.4f} to {high:.4f}")

plt.imshow(pd.crosstab(labels, predicted), norm="log")
plt.colorbar(label="images")
plt.xlabel("predicted digit")
plt.ylabel("true digit")
plt.savefig("confusion.png")
