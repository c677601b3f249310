package locks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/clientname"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/topology"
)

// toolID takes the place of the client id in the names of this program's connections.
const toolID = "tool"

// Servers reads the locks of a deployment.
type Servers struct {
	Config   config.Config // with the defaults applied
	Topology *topology.Topology
	flags    string // the server flags to repeat in proposed commands
}

// Open connects to the masters. flags are the command-line flags that select these servers. Hints
// include the flags in the commands that they propose.
func Open(ctx context.Context, cfg config.Config, flags string) (*Servers, error) {
	cfg, err := cfg.WithDefaults()
	if err != nil {
		return nil, err
	}
	if cfg.ClientName == "" {
		cfg.ClientName = clientname.Of("", toolID)
	}
	ctx, cancel := context.WithTimeout(ctx, cfg.ConnectTimeout)
	defer cancel()
	t, err := topology.Open(ctx, cfg, topology.Options{Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", cfg.Servers, topology.Explain(cfg, err))
	}
	return &Servers{cfg, t, flags}, nil
}

// Close ends the connections.
func (s *Servers) Close() { s.Topology.Close() }

// Masters returns the number of masters.
func (s *Servers) Masters() int { return len(s.Topology.Masters()) }

// Master returns the master that serves key, or conn.ErrNoMaster if that master is unknown.
func (s *Servers) Master(key string) (*topology.Node, error) {
	if n := s.Topology.Master(key); n != nil {
		return n, nil
	}
	return nil, conn.ErrNoMaster
}

// CheckedMaster is like Master, but also validates the user's input. It returns an error if name is
// not a valid lock name, or if the server is a replica.
func (s *Servers) CheckedMaster(ctx context.Context, name string) (*topology.Node, error) {
	if _, err := (config.Config{}).MapName(name); err != nil {
		return nil, err
	}
	n, err := s.Master(name)
	if err != nil {
		return nil, err
	}
	return n, s.RequireMaster(ctx, n)
}

// EachMaster calls do for all masters at the same time. It returns the addresses of the masters for
// which do failed, and the joined errors.
func (s *Servers) EachMaster(do func(n *topology.Node) error) (failed map[string]bool, err error) {
	masters := s.Topology.Masters()
	errs := make([]error, len(masters))
	var all sync.WaitGroup
	for i, n := range masters {
		all.Go(func() { errs[i] = do(n) })
	}
	all.Wait()
	failed = make(map[string]bool)
	for i, n := range masters {
		if errs[i] == nil {
			continue
		}
		failed[n.Address()] = true
		if !strings.Contains(errs[i].Error(), n.Address()) {
			errs[i] = fmt.Errorf("%s: %w", n.Address(), errs[i])
		}
	}
	return failed, errors.Join(errs...)
}
