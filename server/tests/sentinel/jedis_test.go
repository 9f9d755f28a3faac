//go:build integration

package sentinel_test

import (
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/stretchr/testify/require"
)

// jedisTimeout is the default of Jedis for connecting and for a reply.
const jedisTimeout = 2 * time.Second

// dialLikeJedis opens a connection as Jedis 5.2 does, to a sentinel or to the master.
func dialLikeJedis(addr string) (redis.Conn, error) {
	c, err := redis.Dial("tcp", addr, redis.DialConnectTimeout(jedisTimeout), redis.DialReadTimeout(jedisTimeout))
	if err != nil {
		return nil, err
	}
	_ = c.Send("CLIENT", "SETINFO", "LIB-NAME", "jedis") // Do returns these errors
	if _, err = c.Do("CLIENT", "SETINFO", "LIB-VER", "5.2.0"); err != nil {
		_ = c.Close()
	}
	return c, err
}

// likeJedis sends what JedisSentinelPool sends. It asks each sentinel once, and subscribes there. After that only
// +switch-master moves it to another node: it does not ask again when the master fails.
func likeJedis(t *testing.T, sentinels []string) push {
	var master atomic.Value
	var listeners sync.WaitGroup
	t.Cleanup(listeners.Wait)
	for _, addr := range sentinels {
		c, err := dialLikeJedis(addr)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		answer, err := redis.Strings(c.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"))
		require.NoError(t, err)
		require.Len(t, answer, 2)
		master.Store(net.JoinHostPort(answer[0], answer[1]))
		events := redis.PubSubConn{Conn: c}
		require.NoError(t, events.Subscribe("+switch-master"))
		require.IsType(t, redis.Subscription{}, events.Receive())
		listeners.Go(func() { followSwitches(events, &master) })
	}
	var pooled redis.Conn
	pooledTo := "" // "" if pooled is closed
	discard := func() {
		if pooledTo != "" {
			_ = pooled.Close()
		}
		pooledTo = ""
	}
	t.Cleanup(discard)
	return func(list, element string) (err error) {
		if addr := master.Load().(string); addr != pooledTo {
			discard()
			if pooled, err = dialLikeJedis(addr); err != nil {
				return err
			}
			pooledTo = addr
		}
		_, err = pooled.Do("RPUSH", list, element)
		if pooled.Err() != nil {
			discard()
		}
		return err
	}
}

// followSwitches stores each new master, until the connection ends.
func followSwitches(events redis.PubSubConn, master *atomic.Value) {
	for {
		m, ok := events.ReceiveWithTimeout(0).(redis.Message)
		if !ok {
			return
		}
		if words := strings.Split(string(m.Data), " "); len(words) == 5 && words[0] == "mymaster" {
			master.Store(net.JoinHostPort(words[3], words[4]))
		}
	}
}
