"""Compares a classifier's answers with the labels in reviews.csv."""

import csv

from transformers import pipeline

classify = pipeline("sentiment-analysis", model="distilbert/distilbert-base-uncased-finetuned-sst-2-english")
with open("reviews.csv", newline="") as reviews, open("scores.csv", "w", newline="") as scores:
    writer = csv.writer(scores)
    writer.writerow(["text", "correct"])
    for row in csv.DictReader(reviews):
        writer.writerow([row["text"], int(classify(row["text"])[0]["label"] == row["label"])])
