package main

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"log"
	"net/http"
	"os"

	_ "github.com/lib/pq"
)

func answer(reply http.ResponseWriter, result any, err error) {
	if err != nil {
		http.Error(reply, err.Error(), 500)
		return
	}
	json.NewEncoder(reply).Encode(result)
}

func main() {
	db, _ := sql.Open("postgres", os.Getenv("DATABASE_URL")+"?sslmode=disable")
	http.HandleFunc("POST /orders/{id}", func(reply http.ResponseWriter, request *http.Request) {
		var order struct{ Cents int }
		json.NewDecoder(request.Body).Decode(&order)
		insert := "INSERT INTO orders VALUES ($1, $2) ON CONFLICT DO NOTHING"
		_, err := db.Exec(insert, request.PathValue("id"), order.Cents)
		answer(reply, nil, err)
	})
	http.HandleFunc("GET /orders/{id}", func(reply http.ResponseWriter, request *http.Request) {
		var cents int
		err := db.QueryRow("SELECT cents FROM orders WHERE id = $1", request.PathValue("id")).Scan(&cents)
		answer(reply, cents, err)
	})
	log.Fatal(http.ListenAndServe(os.Getenv("BIND")+":"+cmp.Or(os.Getenv("LISTEN"), "8000"), nil))
}
