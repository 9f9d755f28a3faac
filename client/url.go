package client

import (
	"crypto/tls"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client/brokerurl"
)

// FromURL returns a client for a URL such as disqos://app:s3cret@10.0.0.1,10.0.0.2?spread=true. docs/reference/url.md describes it.
// The client connects when it is first used.
//
// Each function in adjust can change the options that the URL has set, and add others, before they go to [New].
func FromURL(url string, adjust ...func(*redis.UniversalOptions)) (*Client, error) {
	u, err := brokerurl.Parse(url)
	if err != nil {
		return nil, fmt.Errorf("disqo: %w", err)
	}
	return fromParsed(u, adjust)
}

// FromEnv is [FromURL] for the environment variable DISQO_URL. If that is unset or empty, the URL is disqo://127.0.0.1:7711.
func FromEnv(adjust ...func(*redis.UniversalOptions)) (*Client, error) {
	u, err := brokerurl.FromEnv()
	if err != nil {
		return nil, fmt.Errorf("disqo: %w", err)
	}
	return fromParsed(u, adjust)
}

func fromParsed(u brokerurl.URL, adjust []func(*redis.UniversalOptions)) (*Client, error) {
	o := &redis.UniversalOptions{Addrs: u.Addrs, Username: u.User, Password: u.Password}
	if u.TLS {
		o.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if u.CAFile != "" {
		trusted, err := brokerurl.ReadCAs(u.CAFile)
		if err != nil {
			return nil, fmt.Errorf("disqo: ssl_ca_certs in the URL: %w", err)
		}
		o.TLSConfig.RootCAs = trusted
	}
	for _, change := range adjust {
		change(o)
	}
	c := New(o)
	c.Spread = u.Spread
	c.NoDiscovery = u.NoDiscovery
	return c, nil
}
