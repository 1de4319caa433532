package shop

import (
	"database/sql"
	"os"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
)

func pay(db *sql.DB, ref string, cents int) error {
	_, err := db.Exec("INSERT INTO payment (ref, cents) VALUES ($1, $2)", ref, cents)
	return err
}

func TestPay(t *testing.T) {
	driver := "postgres"
	if os.Getenv("FIXED") != "" {
		driver = "pgx"
	}
	db, _ := sql.Open(driver, "postgres://postgres@127.0.0.1:"+os.Getenv("PORT")+"?sslmode=disable")
	ref, cents := os.Getenv("STRAYBIT_ID"), 0
	if err := pay(db, ref, 1999); err != nil {
		t.Fatal(err)
	}
	err := db.QueryRow("SELECT cents FROM payment WHERE ref = $1", ref).Scan(&cents)
	if err != nil || cents != 1999 {
		t.Fatal(cents, err)
	}
}
