// Command linearizable checks a history of requests with porcupine.
//
// The history is a JSON array on standard input. Each key is a register that can be absent, and
// each value is written once. The command prints the keys whose history is not linearizable, and
// then ends with status 1.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"

	"github.com/anishathalye/porcupine"
)

// request is one call with its answer. An empty value stands for an absent key.
type request struct {
	Key      string
	Verb     string // get, create, update or delete
	Value    string // the value that is written, or that a get has returned
	Expected string // the value that an update replaces
	Status   int    // 0 if the outcome is unknown
	Began    int64
	Ended    int64
}

// apply returns the status that a request gets in a state, and the next state.
func apply(state string, it request) (int, string) {
	switch {
	case it.Verb == "create" && state == "":
		return 201, it.Value
	case it.Verb == "create":
		return 409, state
	case state == "":
		return 404, state
	case it.Verb == "update" && state != it.Expected:
		return 409, state
	case it.Verb == "update":
		return 200, it.Value
	case it.Verb == "delete":
		return 200, ""
	default:
		return 200, state
	}
}

var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		it := input.(request)
		status, next := apply(state.(string), it)
		isRight := status == it.Status && (it.Verb != "get" || it.Value == state)
		return isRight || it.Status == 0, next
	},
}

func main() {
	var history []request
	if err := json.NewDecoder(os.Stdin).Decode(&history); err != nil {
		log.Fatal(err)
	}
	keys := map[string][]porcupine.Operation{}
	for _, it := range history {
		if it.Status == 0 {
			// It may take effect at any later time. At the very end, no read can see it.
			it.Ended = math.MaxInt64
		}
		keys[it.Key] = append(keys[it.Key], porcupine.Operation{Input: it, Call: it.Began, Return: it.Ended})
	}
	status := 0
	for key, operations := range keys {
		if !porcupine.CheckOperations(model, operations) {
			fmt.Println("not linearizable:", key)
			status = 1
		}
	}
	os.Exit(status)
}
