# Prints a digest for each kind of numerical work.
show <- function(name, ...) {
  path <- tempfile()
  writeBin(as.double(c(...)), path)
  cat(name, tools::md5sum(path), "\n")
}
set.seed(1)
x <- runif(5000) * 20
m <- matrix(runif(6400), 80)
y <- rbinom(80, 1, m[, 1])
show("math", sin(x), exp(x), log(x), x^1.7)
show("sums", sum(x), mean(x), var(x), cumsum(x))
show("random", rnorm(2000), rgamma(2000, 2.5))
show("distributions", qbeta(m[, 1], 2.5, 3.5), pt(x[1:99], 4, ncp = 1))
show("lapack", m %*% m, svd(m)$u, solve(m))
show("models", coef(glm(y ~ m[, 1:4], family = binomial)))
