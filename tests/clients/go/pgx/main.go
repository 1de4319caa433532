// Store a random price in a NUMERIC column with pgx, and read it back.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"

	"github.com/jackc/pgx/v5"
)

func main() {
	price := float64(100*(10+rand.IntN(90))+1+rand.IntN(99)) / 100
	fmt.Println("sent", price)

	ctx := context.Background()
	db, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
	check(err)
	defer db.Close(ctx)

	var id int
	var stored float64
	check(db.QueryRow(ctx, "INSERT INTO orders (price) VALUES ($1) RETURNING id", price).Scan(&id))
	check(db.QueryRow(ctx, "SELECT price FROM orders WHERE id = $1", id).Scan(&stored))
	fmt.Println("got", stored)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
