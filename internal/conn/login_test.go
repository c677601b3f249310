package conn

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/rueidis"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// authCounter is a connection that counts its commands, and gives each the same reply.
type authCounter struct {
	rueidis.Client
	reply rueidis.RedisResult
	asked atomic.Int32
}

func (c *authCounter) Do(context.Context, rueidis.Completed) rueidis.RedisResult {
	c.asked.Add(1)
	return c.reply
}

func TestLogin_AsksARefusingSubscriberOnceForEachToken(t *testing.T) {
	t.Parallel()
	client := redistest.Start(t).Client(t)
	refusal := client.Do(t.Context(), client.B().Auth().Username("app").Password("wrong").Build())
	require.Error(t, refusal.Error())
	synctest.Test(t, func(t *testing.T) {
		cfg := config.Config{Credentials: func(context.Context, config.CredentialsContext) (config.Credentials, error) {
			return config.Credentials{Password: "token", Expires: time.Now().Add(80 * time.Second)}, nil
		}}
		o := rueidis.ClientOption{InitAddress: []string{"locks:6379"}}
		l := newLoginRenewer(t.Context(), cfg, slog.New(slog.DiscardHandler), &o, false)
		defer l.close()
		requests, refuses, accepts := &authCounter{Client: client}, &authCounter{Client: client, reply: refusal}, &authCounter{Client: client}
		l.registerConn(requests)
		l.registerConn(struct{ commandSender }{refuses})
		l.registerConn(struct{ commandSender }{accepts})
		_, err := o.AuthCredentialsFn(rueidis.AuthCredentialsContext{})
		require.NoError(t, err)

		time.Sleep(3*time.Minute + time.Second) // a token is replaced each minute
		require.Equal(t, []int32{3, 3, 3}, []int32{requests.asked.Load(), refuses.asked.Load(), accepts.asked.Load()})
	})
}
