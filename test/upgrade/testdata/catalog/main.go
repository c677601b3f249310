// Catalog prints the scripts of the library that it is built on, as JSON.
package main

import (
	"encoding/json"
	"log"
	"os"

	"github.com/redlatch/redlatch/lua"
)

func main() {
	if err := json.NewEncoder(os.Stdout).Encode(lua.Catalog()); err != nil {
		log.Fatal(err)
	}
}
