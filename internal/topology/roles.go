package topology

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// serverRole is what a server says of itself in INFO replication.
type serverRole struct {
	address  string
	master   bool
	replicas int // that follow; one that is only just being filled can't acknowledge anything
	// A master and its replicas share the id of their data's history. A replica that becomes a
	// master begins a new history, and keeps the id of the one that it continues.
	history, continues string
}

// readRole reads INFO replication.
func readRole(text string) serverRole {
	r := serverRole{
		master:  infoField(text, "role") == "master",
		history: infoField(text, "master_replid"), continues: infoField(text, "master_replid2"),
	}
	listed := listedReplicas(text)
	for _, replica := range listed {
		if replica["state"] == "online" {
			r.replicas++
		}
	}
	if len(listed) == 0 { // a service that does not list them
		r.replicas, _ = strconv.Atoi(infoField(text, "connected_slaves"))
	}
	return r
}

// mastership says which of the servers with fixed addresses is the master.
type mastership struct {
	master  serverRole // what it said last
	doubted time.Time  // since when the answers have not spoken for it; zero: they have
}

// errNoMasterThere says that no server can be taken for the master.
var errNoMasterThere = errors.New("none of the servers that answer can be taken for the master: none says that it is one, or several do")

// next decides which master follows the known one; nil is none. The rules are in the package
// comment. An error says why the master that is returned is in doubt, or why there can't be a first
// one.
func (now *mastership) next(r inquiry[serverRole], timeout, forget time.Duration) (*mastership, error) {
	if now == nil {
		return firstMaster(r)
	}
	best, followers := mostFollowed(r.answers)
	majority := 2*followers > r.configured
	var known serverRole // what the known master says now
	if i := slices.IndexFunc(r.answers, func(s serverRole) bool { return s.address == now.master.address }); i >= 0 {
		known = r.answers[i]
	}
	switch {
	case known.master && (followers == 0 || best.history == known.history):
		return &mastership{master: known}, nil
	case majority:
		return &mastership{master: best}, nil
	}
	return now.doubt(known, r, timeout, forget)
}

// doubt is next when the answers speak neither for the known master, which now says known, nor by a
// majority for another one.
func (now *mastership) doubt(known serverRole, r inquiry[serverRole], timeout, forget time.Duration) (*mastership, error) {
	best, followers := mostFollowed(r.answers)
	next := &mastership{now.master, now.doubted}
	if next.doubted.IsZero() {
		next.doubted = r.began
	}
	silence := r.ended.Sub(next.doubted)
	if known.master && silence < forget { // a new client would take another one
		return &mastership{known, next.doubted}, nil
	}
	if known.address == "" && silence < timeout {
		return next, fmt.Errorf("the master %s does not answer", now.master.address)
	}
	if silence < forget {
		best, followers = mostFollowed(slices.DeleteFunc(slices.Clone(r.answers), func(s serverRole) bool {
			return s.master && !s.succeeds(now.master) && s.history != known.history
		}))
	}
	if followers == 0 {
		return next, errNoMasterThere
	}
	return &mastership{master: best}, nil
}

// firstMaster believes a majority, or, when no more answers will come, the most servers.
func firstMaster(r inquiry[serverRole]) (*mastership, error) {
	best, followers := mostFollowed(r.answers)
	if 2*followers > r.configured || followers > 0 && r.complete {
		return &mastership{master: best}, nil
	}
	return nil, errNoMasterThere
}

// succeeds says whether a server was a replica of the old master. Some services don't say.
func (s serverRole) succeeds(old serverRole) bool {
	return s.continues == old.history || s.history == "" || old.history == ""
}

// mostFollowed returns the master whose data most servers share, and how many these are; among
// equals the one with the most replicas. It returns 0 when there is none, or no single one.
func mostFollowed(all []serverRole) (best serverRole, followers int) {
	disputed := false
	for _, s := range all {
		if !s.master {
			continue
		}
		count := 0
		for _, other := range all {
			if other.address == s.address || other.history == s.history && s.history != "" {
				count++
			}
		}
		switch order := cmp.Or(cmp.Compare(count, followers), cmp.Compare(s.replicas, best.replicas)); {
		case order > 0:
			best, followers, disputed = s, count, false
		case order == 0 && s.history != best.history: // else it is one server with two addresses
			disputed = true
		}
	}
	if disputed {
		return serverRole{}, 0
	}
	return best, followers
}
