// The oracle reads lists of straybit's operations as JSON, and prints Porcupine's verdict on each.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"

	"github.com/anishathalye/porcupine"
)

// An empty string stands for an absent key, and for the status "ok".
type operation struct {
	Request            struct{ Type, Value, Expected string }
	Status, Result     string
	Invoked, Completed int64
}

// successors returns every value that the key may have after an operation.
func successors(state, input, _ any) []any {
	op := input.(operation)
	isRead := op.Request.Type == "get"
	isAllowed := op.Request.Type != "put-if" || state == op.Request.Expected

	var values []any
	switch op.Status {
	case "refused", "unknown":
		values = append(values, state)
	case "unmet":
		if !isAllowed {
			values = append(values, state)
		}
	default:
		if isRead && state == op.Result {
			values = append(values, state)
		}
	}
	if !isRead && isAllowed && (op.Status == "" || op.Status == "unknown") {
		values = append(values, op.Request.Value)
	}
	return values
}

func main() {
	key := porcupine.NondeterministicModel{Init: func() []any { return []any{""} }, Step: successors}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var operations []operation
		if err := input.Decode(&operations); err != nil {
			log.Fatal(err)
		}
		history := make([]porcupine.Operation, len(operations))
		for i, op := range operations {
			history[i] = porcupine.Operation{Input: op, Call: op.Invoked, Return: op.Completed}
			if op.Status == "unknown" {
				history[i].Return = math.MaxInt64
			}
		}
		fmt.Println(porcupine.CheckOperations(key.ToModel(), history))
	}
}
