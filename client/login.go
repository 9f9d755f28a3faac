package client

import (
	"context"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
)

// guardLogin gives the credentials only to attempts. go-redis asks for them before it writes to a new connection, so no call connects.
func guardLogin(o *redis.Options) {
	given := *o
	o.AuthEmptyPassword = true // otherwise a user without a password would run as "default"
	o.CredentialsProviderContext = func(ctx context.Context) (user, password string, err error) {
		switch {
		case !beginHandshake(ctx):
			return "", "", errNoConnection
		case given.CredentialsProviderContext != nil:
			return given.CredentialsProviderContext(ctx)
		case given.CredentialsProvider != nil:
			user, password = given.CredentialsProvider()
			return user, password, nil
		}
		return given.Username, given.Password, nil
	}
	if given.StreamingCredentialsProvider != nil {
		o.StreamingCredentialsProvider = guardedStream{given.StreamingCredentialsProvider}
	}
}

// guardedStream does the same for the provider that go-redis prefers to all others.
type guardedStream struct {
	auth.StreamingCredentialsProvider
}

func (s guardedStream) SubscribeWithContext(ctx context.Context, l auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	if !beginHandshake(ctx) {
		return nil, nil, errNoConnection
	}
	if provider, ok := s.StreamingCredentialsProvider.(auth.ContextStreamingCredentialsProvider); ok {
		return provider.SubscribeWithContext(ctx, l)
	}
	return s.Subscribe(l)
}
