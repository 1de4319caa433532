package shop

import (
	"bufio"
	"errors"
	"io"
	"os"
	"testing"

	"resty.dev/v3"
)

func upload(name string, content io.Reader) error {
	request := resty.New().SetRetryCount(2).AddRetryConditions(isUnavailable).R().SetBody(content)
	reply, err := request.Put(os.Getenv("STORE_URL") + "/shop/" + name)
	if err == nil && reply.StatusCode() != 200 {
		return errors.New(reply.Status())
	}
	return err
}

func isUnavailable(reply *resty.Response, _ error) bool {
	return reply.StatusCode() == 503
}

func TestUpload(t *testing.T) {
	name := os.Getenv("STRAYBIT_ID") + ".csv"
	source, _ := os.Open("store/shop/prices.csv")
	if err := upload(name, bufio.NewReader(source)); err != nil {
		t.Fatal(err)
	}
	if stored, _ := os.ReadFile("store/shop/" + name); len(stored) == 0 {
		t.Fatal("nothing was stored")
	}
}
