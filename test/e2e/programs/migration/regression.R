set.seed(1)
x <- rnorm(2000)
for (stage in 1:5) {
  y <- stage * x + rnorm(2000)
  message("stage ", stage)
  while (!file.exists(paste0("gate-", stage))) Sys.sleep(0.1)
  print(coef(lm(y ~ x)), digits = 10)
}
