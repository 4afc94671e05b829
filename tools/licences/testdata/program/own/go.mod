module example.com/own

go 1.27.0
