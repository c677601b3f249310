package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

// loginPause is the shortest pause before a log-in is repeated.
const loginPause = time.Second

// login logs in the connections of one rueidis client by Config.Credentials, and again before that
// log-in expires. rueidis could repeat it, too, but would end a connection where it fails, and the
// old log-in is still good then. A nil login does nothing.
type login struct {
	cfg      config.Config
	log      *slog.Logger
	life     context.Context
	server   config.CredentialsContext
	byConfig config.Credentials // for what the function leaves empty

	mu      sync.Mutex // guards the rest
	conns   map[loggedIn]struct{}
	expires time.Time   // the earliest end of a log-in
	timer   *time.Timer // repeats it; nil: it does not expire
	closed  bool
}

// loggedIn is a rueidis.Client or a rueidis.DedicatedClient.
type loggedIn interface {
	B() rueidis.Builder
	Do(ctx context.Context, cmd rueidis.Completed) rueidis.RedisResult
}

// newLogin makes a rueidis client log in by Config.Credentials. It returns nil if there are none.
func newLogin(life context.Context, cfg config.Config, log *slog.Logger, o *rueidis.ClientOption, sentinel bool) *login {
	if cfg.Credentials == nil {
		return nil
	}
	l := &login{
		cfg: cfg, log: log, life: life, conns: make(map[loggedIn]struct{}),
		server:   config.CredentialsContext{Address: o.InitAddress[0], Sentinel: sentinel},
		byConfig: config.Credentials{Username: o.Username, Password: o.Password},
	}
	o.AuthCredentialsFn = func(rueidis.AuthCredentialsContext) (rueidis.AuthCredentials, error) {
		c, err := l.ask()
		if err == nil {
			l.mu.Lock()
			l.planLocked(c.Expires)
			l.mu.Unlock()
		}
		return rueidis.AuthCredentials{Username: c.Username, Password: c.Password}, err
	}
	return l
}

// ask calls the function of the config.
func (l *login) ask() (config.Credentials, error) {
	ctx, cancel := context.WithTimeout(l.life, l.cfg.ConnectTimeout)
	defer cancel()
	c, err := l.call(ctx)
	if err != nil {
		return config.Credentials{}, &noCredentials{err}
	}
	c.Username, c.Password = cmp.Or(c.Username, l.byConfig.Username), cmp.Or(c.Password, l.byConfig.Password)
	return c, nil
}

// call has a goroutine of its own. If the function panics or ends it, as the FailNow of a test
// does, that is an error: the process and the attempt to connect go on.
func (l *login) call(ctx context.Context) (c config.Credentials, err error) {
	done := make(chan struct{})
	err = errors.New("the function has ended its goroutine")
	go func() {
		defer close(done)
		defer func() {
			if reason := recover(); reason != nil {
				err = fmt.Errorf("the function has panicked: %v", reason)
			}
		}()
		c, err = l.cfg.Credentials(ctx, l.server)
	}()
	<-done
	return c, err
}

// noCredentials says why the function of the config returned none.
type noCredentials struct{ error }

func (e *noCredentials) Error() string { return "Config.Credentials: " + e.error.Error() }
func (e *noCredentials) Unwrap() error { return e.error }

// join has a connection logged in again from now on, until leave is called.
func (l *login) join(conn loggedIn) (leave func()) {
	if l == nil {
		return func() {}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[conn] = struct{}{}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.conns, conn)
	}
}

// planLocked plans the next log-in for a time before the first one expires.
func (l *login) planLocked(expires time.Time) {
	if l.closed || expires.IsZero() || !l.expires.IsZero() && l.expires.Before(expires) {
		return
	}
	if l.timer != nil {
		l.timer.Stop()
	}
	l.expires = expires
	l.timer = time.AfterFunc(max(time.Until(expires)*3/4, loginPause), l.repeat)
}

// repeat logs in again on all connections. Where that fails, the old log-in counts until it
// expires, and the next attempt follows soon.
func (l *login) repeat() {
	c, err := l.ask()
	if err == nil {
		err = l.authenticateAll(c)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.life.Err() != nil {
		return
	}
	expires := l.expires
	if err == nil {
		expires = c.Expires
	} else {
		l.log.Warn("could not log in again; tried again", "server", l.server.Address, "expires", expires, "error", err)
	}
	l.expires = time.Time{}
	l.planLocked(expires)
}

// authenticateAll returns the refusal of the connection for requests. A subscribed connection gets
// one attempt only, because some servers refuse each AUTH there. If the server closes such a
// connection when its log-in expires, the subscriber connects again with new credentials.
func (l *login) authenticateAll(c config.Credentials) error {
	l.mu.Lock()
	conns := slices.Collect(maps.Keys(l.conns))
	l.mu.Unlock()
	for _, conn := range conns {
		err := l.authenticate(conn, c)
		if err == nil {
			continue
		}
		if _, forRequests := conn.(rueidis.Client); forRequests {
			return err
		}
		l.log.Debug("a subscribed connection keeps its old log-in", "server", l.server.Address, "error", err)
	}
	return nil
}

func (l *login) authenticate(conn loggedIn, c config.Credentials) error {
	ctx, cancel := context.WithTimeout(l.life, l.cfg.Timeout)
	defer cancel()
	err := conn.Do(ctx, conn.B().Auth().Username(cmp.Or(c.Username, "default")).Password(c.Password).Build()).Error()
	if err != nil && !reply.Of(err).Is() {
		return nil // the connection has ended, and the next one logs in by itself
	}
	return err
}

// close ends the repetition.
func (l *login) close() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.timer != nil {
		l.timer.Stop()
	}
}

// refusedLogin says that a server refused what Config.Credentials returned. The next credentials
// can be right.
type refusedLogin struct{ error }

func (e *refusedLogin) Unwrap() error { return e.error }

// failed marks a refused log-in.
func (l *login) failed(err error) error {
	if kind := reply.Of(err).Kind; l != nil && (kind == reply.LoginRefused || kind == reply.LoginNeeded) {
		return &refusedLogin{err}
	}
	return err
}

// LoginMayChange says whether a request failed because a server refused credentials that are
// replaced now and then.
func LoginMayChange(err error) bool {
	var refused *refusedLogin
	return errors.As(err, &refused)
}
