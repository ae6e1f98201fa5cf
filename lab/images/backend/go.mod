module herald/lab/images/backend

go 1.24
