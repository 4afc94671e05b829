package daemon

type (
	WholeHost    = wholeHost
	WholeUpgrade = wholeUpgrade
)
