"""Tunes a classifier with Optuna. The study runs on this machine, and each round of trials is one job."""

import csv

import optuna

import sheaf


def loss(c: float) -> float:
    from sentence_transformers import SentenceTransformer
    from sklearn.linear_model import LogisticRegression
    from sklearn.model_selection import cross_val_score

    with open("reviews.csv", newline="") as reviews:
        rows = list(csv.DictReader(reviews))
    features = SentenceTransformer("all-MiniLM-L6-v2").encode([row["text"] for row in rows])
    labels = [row["label"] for row in rows]
    return -float(cross_val_score(LogisticRegression(C=c), features, labels, cv=2, scoring="neg_log_loss").mean())


cluster = sheaf.local(  # or sheaf.connect
    requirements="requirements.txt", models="sentence-transformers/all-MiniLM-L6-v2", inputs="reviews.csv"
)
study = optuna.create_study(sampler=optuna.samplers.TPESampler(seed=0))
for _ in range(2):
    trials = [study.ask() for _ in range(2)]
    table = cluster.map(loss, c=[trial.suggest_float("c", 0.01, 100, log=True) for trial in trials])
    for trial, value in zip(trials, table.results()):
        study.tell(trial, value)
print("best:", study.best_params)
