package main

import (
	"io"
	"os"

	"github.com/spf13/pflag"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/doctor"
	"github.com/redlatch/redlatch/config"
)

// javaFlags say about the Java service what the file of --config does not.
type javaFlags struct {
	strict                bool
	boot, prefix, fetched string

	ownDoubts bool // the command shows the doubts about the file itself
}

func (j *javaFlags) register(flags *pflag.FlagSet) {
	flags.BoolVar(&j.strict, "strict", false, "refuse a file of --config by which the Java service may mean another lock, instead of warning")
	flags.StringVar(&j.boot, "spring-boot", "", "the `release` of Spring Boot for --config, such as 3.5")
	flags.StringVar(&j.prefix, "property-prefix", "", "`prefix` of the keys in --config of which the service's own code makes its Redisson client; spring if the starter makes it")
	flags.StringVar(&j.fetched, "fetched", "", "`file` with the text that the service of --config gets from its config server")
}

// given returns a flag that needs --config, if there is one. --strict holds without a file, too.
func (j *javaFlags) given() string {
	switch {
	case j.boot != "":
		return "spring-boot"
	case j.prefix != "":
		return "property-prefix"
	case j.fetched != "":
		return "fetched"
	}
	return ""
}

func (j *javaFlags) options() (config.FileOptions, error) {
	options := config.FileOptions{Strict: j.strict, SpringBoot: j.boot, PropertyPrefix: j.prefix}
	if j.fetched == "" {
		return options, nil
	}
	file, err := os.Open(j.fetched)
	if err != nil {
		return options, usagef("--fetched: %w", err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, 1<<20)) // more than LoadFile accepts
	if err != nil {
		return options, usagef("--fetched: %w", err)
	}
	if len(text) == 0 {
		return options, usagef("--fetched: %s is empty; fetch it again", j.fetched)
	}
	options.Fetched = string(text)
	return options, nil
}

// doubtsOf returns the doubts about the file of a configuration.
func doubtsOf(cfg config.Config) (findings []doctor.Finding) {
	for _, doubt := range cfg.Doubts() {
		findings = append(findings, doctor.Finding{
			Level: doctor.Warning, Text: "Java may mean another lock: " + doubt.String(),
			Advice: "Settle it, add --strict, and compare with doctor --lock NAME.",
		})
	}
	return findings
}
