package client

import (
	"cmp"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// connectionsMax stands for no limit.
const connectionsMax = 1 << 16

// usualIdleTime is after how long an idle connection is no longer used. A gateway may have forgotten it, and an ADDJOB that is lost there
// cannot be repeated.
const usualIdleTime = 30 * time.Second

// A new connection must last until a call takes it from the pool, or else the client would connect in a loop.
const (
	shortestIdleTime = 10 * time.Millisecond
	shortestLifetime = time.Second
)

// connectionOptions returns the options for the connections to each node.
func connectionOptions(given *redis.UniversalOptions) redis.Options {
	o := *given.Simple()
	o.MaxRetries = -1 // a repeated ADDJOB could add a second job
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	o.ClientSideCache = nil
	o.ClientSideCacheConfig = nil
	o.ContextTimeoutEnabled = true
	o.ReadTimeout = -1 // the context has the limit, since GETJOB waits
	o.PoolSize = cmp.Or(o.PoolSize, connectionsMax)
	o.PipelinePoolSize = -1                                        // an attempt could not fill a further pool
	o.MinIdleConns = 0                                             // only attempts connect
	o.DialTimeout = cmp.Or(max(0, o.DialTimeout), usualAnswerTime) // a TLS handshake has no other limit
	o.ConnMaxIdleTime = atLeast(cmp.Or(o.ConnMaxIdleTime, usualIdleTime), shortestIdleTime)
	o.ConnMaxLifetime = atLeast(o.ConnMaxLifetime, shortestLifetime)
	guardLogin(&o)
	return o
}

// atLeast raises a limit, unless it is off.
func atLeast(limit, shortest time.Duration) time.Duration {
	if limit <= 0 {
		return limit
	}
	return max(limit, shortest)
}

// unusedOptions returns the names of the options that are set, but mean nothing to Disqo.
func unusedOptions(o *redis.UniversalOptions) (names []string) {
	notifications := o.MaintNotificationsConfig
	for name, set := range map[string]bool{
		"MaxRetries":               o.MaxRetries > 0,
		"MinRetryBackoff":          o.MinRetryBackoff > 0,
		"MaxRetryBackoff":          o.MaxRetryBackoff > 0,
		"DialerRetries":            o.DialerRetries > 1,
		"DialerRetryTimeout":       o.DialerRetryTimeout > 0,
		"MinIdleConns":             o.MinIdleConns > 0,
		"PipelinePoolSize":         o.PipelinePoolSize > 0,
		"ReadTimeout":              o.ReadTimeout < 0,
		"MasterName":               o.MasterName != "",
		"SentinelUsername":         o.SentinelUsername != "",
		"SentinelPassword":         o.SentinelPassword != "",
		"IsClusterMode":            o.IsClusterMode,
		"MaxRedirects":             o.MaxRedirects > 0,
		"ReadOnly":                 o.ReadOnly,
		"RouteByLatency":           o.RouteByLatency,
		"RouteByLatencyTolerance":  o.RouteByLatencyTolerance > 0,
		"RouteRandomly":            o.RouteRandomly,
		"FailingTimeoutSeconds":    o.FailingTimeoutSeconds > 0,
		"AutoPipelineOptions":      o.AutoPipelineOptions != nil,
		"ClientSideCache":          o.ClientSideCache != nil || o.ClientSideCacheConfig != nil,
		"MaintNotificationsConfig": notifications != nil && notifications.Mode != maintnotifications.ModeDisabled,
	} {
		if set {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
