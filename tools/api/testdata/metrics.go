package main

import (
	"fmt"
	"regexp"
	"strings"

	client "github.com/prometheus/client_golang/prometheus"

	"github.com/redlatch/redlatch/observe/prometheus"
)

// A description shows its name and its labels only as text.
var parts = regexp.MustCompile(`fqName: "(\w+)".*variableLabels: \{([\w,]*)\}`)

// This program is compiled into the module for Prometheus. It prints the metrics and their labels.
func main() {
	descriptions := make(chan *client.Desc)
	go func() {
		defer close(descriptions)
		prometheus.New(prometheus.Options{Group: func(string) string { return "" }}).Describe(descriptions)
	}()
	for d := range descriptions {
		found := parts.FindStringSubmatch(d.String())
		fmt.Println("metric", found[1])
		for _, label := range strings.Fields(strings.ReplaceAll(found[2], ",", " ")) {
			fmt.Println("metric", found[1], "has the label", label)
		}
	}
}
