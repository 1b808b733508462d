"""Common uses of scikit-learn."""

from sklearn import datasets, ensemble, linear_model, model_selection, preprocessing

x, y = datasets.make_classification(random_state=0)
for model in ensemble.RandomForestClassifier(3), linear_model.LogisticRegression():
    model_selection.cross_val_score(model, preprocessing.scale(x), y, cv=2)
