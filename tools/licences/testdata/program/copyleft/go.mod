module example.com/copyleft

go 1.27.0
