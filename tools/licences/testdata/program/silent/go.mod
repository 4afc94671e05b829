module example.com/silent

go 1.27.0
