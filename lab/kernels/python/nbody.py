"""Five bodies that attract each other: floats in lists."""

import math


def advance(bodies: list[list[float]], dt: float) -> None:
    for i, a in enumerate(bodies):
        for b in bodies[i + 1 :]:
            dx, dy, dz = a[0] - b[0], a[1] - b[1], a[2] - b[2]
            square = dx * dx + dy * dy + dz * dz + 0.01
            pull = dt / (square * math.sqrt(square))
            a[3] -= dx * b[6] * pull
            a[4] -= dy * b[6] * pull
            a[5] -= dz * b[6] * pull
            b[3] += dx * a[6] * pull
            b[4] += dy * a[6] * pull
            b[5] += dz * a[6] * pull
    for a in bodies:
        a[0] += dt * a[3]
        a[1] += dt * a[4]
        a[2] += dt * a[5]


def main() -> None:
    # Position, velocity and mass of each.
    bodies = [[i * 1.0, i % 2 * 1.0, i / 7, 0.0, i / 9, 0.0, 1 + i / 3] for i in range(5)]
    for _ in range(110_000):
        advance(bodies, 0.001)
    print(bodies[0])


main()
