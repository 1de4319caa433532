package shop

import (
	"database/sql"
	"os"
	"testing"

	_ "github.com/go-sql-driver/mysql"
)

func pay(db *sql.DB, ref string, cents int) error {
	_, err := db.Exec("INSERT INTO payment (ref, cents) VALUES (?, ?)", ref, cents)
	return err
}

func TestPay(t *testing.T) {
	db, _ := sql.Open("mysql", "root@tcp(127.0.0.1:"+os.Getenv("PORT")+")/shop")
	ref, cents := os.Getenv("STRAYBIT_ID"), 0
	if err := pay(db, ref, 1999); err != nil {
		t.Fatal(err)
	}
	err := db.QueryRow("SELECT cents FROM payment WHERE ref = ?", ref).Scan(&cents)
	if err != nil || cents != 1999 {
		t.Fatal(cents, err)
	}
}
