// Store a random price in a DOUBLE column with Go's MySQL driver, and read it back.
package main

import (
	"database/sql"
	"fmt"
	"log"
	"math/rand/v2"
	"os"

	_ "github.com/go-sql-driver/mysql"
)

func main() {
	price := float64(100*(10+rand.IntN(90))+1+rand.IntN(99)) / 100
	fmt.Println("sent", price)

	db, err := sql.Open("mysql", os.Getenv("MYSQL_DSN"))
	check(err)
	defer db.Close()

	result, err := db.Exec("INSERT INTO quotes (price) VALUES (?)", price)
	check(err)
	id, err := result.LastInsertId()
	check(err)

	var stored float64
	check(db.QueryRow("SELECT price FROM quotes WHERE id = ?", id).Scan(&stored))
	fmt.Println("got", stored)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
