package client

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"
)

// emptyPassword stands for an empty password until it is sent. go-redis does not log in with an empty one, so the connection would run as
// the user "default".
const emptyPassword = "\x00empty"

// forceLogin makes go-redis log in also as a user without a password.
func forceLogin(o *redis.Options) {
	o.Password = passwordOf(o.Username, o.Password)
	if provide := o.CredentialsProvider; provide != nil {
		o.CredentialsProvider = func() (string, string) {
			user, password := provide()
			return user, passwordOf(user, password)
		}
	}
	if provide := o.CredentialsProviderContext; provide != nil {
		o.CredentialsProviderContext = func(ctx context.Context) (string, string, error) {
			user, password, err := provide(ctx)
			return user, passwordOf(user, password), err
		}
	}
}

func passwordOf(user, password string) string {
	if user != "" && password == "" {
		return emptyPassword
	}
	return password
}

// restorePassword undoes passwordOf in the HELLO of go-redis.
func restorePassword(hello redis.Cmder) {
	if i := slices.Index(hello.Args(), any(emptyPassword)); i >= 0 {
		hello.Args()[i] = ""
	}
}
