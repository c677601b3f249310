package layout

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Role is what a server says of itself in INFO replication.
type Role struct {
	Address  string
	Master   bool
	Replicas int // that follow; one that is only just being filled can't acknowledge anything
	// A master and its replicas share the id of their data's history. A replica that becomes a
	// master begins a new history, and keeps the id of the one that it continues.
	History, Continues string
}

// ReadRole reads INFO replication.
func ReadRole(text string) Role {
	info := Info(text)
	r := Role{
		Master:  info.Field("role") == "master",
		History: info.Field("master_replid"), Continues: info.Field("master_replid2"),
	}
	for _, replica := range ReadReplication(text).Replicas {
		if replica.Online {
			r.Replicas++
		}
	}
	return r
}

// Mastership says which of the servers with fixed addresses is the master.
type Mastership struct {
	Master  Role      // what it said last
	doubted time.Time // since when the answers have not spoken for it; zero: they have
}

// ErrNoMasterThere says that no server can be taken for the master.
var ErrNoMasterThere = errors.New("cannot identify the master among the servers that respond: either none or several of them claim to be the master")

// Next decides which master follows the known one; nil is none. The rules are in the package
// comment. An error says why the master that is returned is in doubt, or why there can't be a first
// one.
func (now *Mastership) Next(r Scan[Role], timeout, forget time.Duration) (*Mastership, error) {
	if now == nil {
		return firstMaster(r)
	}
	best, followers := mostFollowed(r.Replies)
	majority := 2*followers > r.Configured
	var known Role // what the known master says now
	if i := slices.IndexFunc(r.Replies, func(s Role) bool { return s.Address == now.Master.Address }); i >= 0 {
		known = r.Replies[i]
	}
	switch {
	case known.Master && (followers == 0 || best.History == known.History):
		return &Mastership{Master: known}, nil
	case majority:
		return &Mastership{Master: best}, nil
	}
	return now.doubt(known, r, timeout, forget)
}

// doubt is next when the answers speak neither for the known master, which now says known, nor by a
// majority for another one.
func (now *Mastership) doubt(known Role, r Scan[Role], timeout, forget time.Duration) (*Mastership, error) {
	best, followers := mostFollowed(r.Replies)
	next := &Mastership{now.Master, cmp.Or(now.doubted, r.Began)}
	silence := r.Ended.Sub(next.doubted)
	if known.Master && silence < forget { // a new client would take another one
		return &Mastership{known, next.doubted}, nil
	}
	if known.Address == "" && silence < timeout {
		return next, fmt.Errorf("the master %s is not responding", now.Master.Address)
	}
	if silence < forget {
		best, followers = mostFollowed(slices.DeleteFunc(slices.Clone(r.Replies), func(s Role) bool {
			return s.Master && !s.succeeds(now.Master) && s.History != known.History
		}))
	}
	if followers == 0 {
		return next, ErrNoMasterThere
	}
	return &Mastership{Master: best}, nil
}

// firstMaster believes a majority, or, when no more answers will come, the most servers.
func firstMaster(r Scan[Role]) (*Mastership, error) {
	best, followers := mostFollowed(r.Replies)
	if 2*followers > r.Configured || followers > 0 && r.Complete {
		return &Mastership{Master: best}, nil
	}
	return nil, ErrNoMasterThere
}

// succeeds says whether a server was a replica of the old master. Some services don't say.
func (s Role) succeeds(old Role) bool {
	return s.Continues == old.History || s.History == "" || old.History == ""
}

// mostFollowed returns the master whose data most servers share, and how many these are; among
// equals the one with the most replicas. It returns 0 when there is none, or no single one.
func mostFollowed(all []Role) (best Role, followers int) {
	disputed := false
	for _, s := range all {
		if !s.Master {
			continue
		}
		count := 0
		for _, other := range all {
			if other.Address == s.Address || other.History == s.History && s.History != "" {
				count++
			}
		}
		switch order := cmp.Or(cmp.Compare(count, followers), cmp.Compare(s.Replicas, best.Replicas)); {
		case order > 0:
			best, followers, disputed = s, count, false
		case order == 0 && s.History != best.History: // else it is one server with two addresses
			disputed = true
		}
	}
	if disputed {
		return Role{}, 0
	}
	return best, followers
}

// Replaces says whether a server continues the data of a history, as a master or behind one. Some
// services name no history, so there each master does.
func (s Role) Replaces(history string) bool {
	if history == "" || s.History == "" {
		return s.Master
	}
	return s.Continues == history && s.History != history
}
