package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"

	"github.com/redlatch/redlatch/bench/internal/jvm"
	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/page"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// machine is where and with what a report was made.
type machine struct {
	Commit    string
	Processor string
	Cores     int
	System    string
	Go        string
	Redis     string
	Java      string `json:",omitempty"`
	Libraries []about
}

// String is for the document.
func (m machine) String() string {
	text := fmt.Sprintf("%s, %s, %d cores, %s, Redis %s", m.Commit, m.Processor, m.Cores, m.Go, m.Redis)
	for _, l := range m.Libraries {
		if l.Name == "redisson" {
			return text + ", Java " + m.Java + ", Redisson " + l.Version
		}
	}
	return text
}

type about struct{ Name, Version, About string }

func thisMachine(ctx context.Context, s *redistest.Server, java *jvm.Lazy) (machine, error) {
	info, err := s.TryDo("INFO", "server")
	if err != nil {
		return machine{}, err
	}
	_, redis, _ := strings.Cut(info.Text(), "redis_version:")
	redis, _, _ = strings.Cut(redis, "\r\n")
	m := machine{
		Commit: page.Commit(ctx), Processor: page.Processor(), Cores: runtime.NumCPU(),
		System: runtime.GOOS + "/" + runtime.GOARCH, Go: runtime.Version(), Redis: redis,
	}
	versions := make(map[string]string)
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			versions[module.Path] = module.Version
		}
	}
	for _, l := range libraries.All(java) {
		version := versions[l.Module]
		if l.JVM {
			agent, err := java.Get(ctx)
			if err != nil {
				return m, err
			}
			m.Java, version = agent.Java(), agent.Redisson()
		}
		m.Libraries = append(m.Libraries, about{l.Name, version, l.About})
	}
	return m, nil
}

// machineLoad is the load average of the last minute; 0 on systems that are not Linux.
func machineLoad() (float64, error) {
	text, err := os.ReadFile("/proc/loadavg")
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	minute, _, _ := strings.Cut(string(text), " ")
	return strconv.ParseFloat(minute, 64)
}

// niceness is that of this process, which the servers and the JVM inherit.
func niceness() (int, error) {
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	if runtime.GOOS == "linux" { // its system call returns 20 minus the niceness
		priority = 20 - priority
	}
	return priority, err
}
