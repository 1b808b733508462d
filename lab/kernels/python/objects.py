"""Trees of objects, dicts, strings and a sieve."""


class Tree:
    def __init__(self, depth: int) -> None:
        self.children = (Tree(depth - 1), Tree(depth - 1)) if depth else ()

    def size(self) -> int:
        size = 1
        for child in self.children:
            size += child.size()
        return size


def words(n: int) -> int:
    counts: dict[str, int] = {}
    for i in range(n):
        word = f"word{i * 31 % 50_021}"
        counts[word] = counts.get(word, 0) + 1
    return len(" ".join(counts).upper().split("1"))


def primes(below: int) -> int:
    prime = [True] * below
    for i in range(2, below):
        if prime[i]:
            for multiple in range(i * i, below, i):
                prime[multiple] = False
    return sum(prime) - 2


print(sum(Tree(16).size() for _ in range(4)), words(800_000), primes(2_000_000))
