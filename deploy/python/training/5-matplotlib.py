"""Common uses of matplotlib."""

import io

import matplotlib.pyplot as plt
import numpy as np

x = np.random.rand(9, 9)
figure, (left, right) = plt.subplots(2)
left.semilogy(x[0], "o--", label="line")
left.scatter(x[0], x[1])
left.hist(x[0])
left.legend()
figure.colorbar(right.imshow(x), label="image")
figure.tight_layout()
for kind in "png", "svg", "pdf":
    figure.savefig(io.BytesIO(), format=kind)
