package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// beanstalkBodyMost is the highest limit that beanstalkd can have for a job, in bytes.
const beanstalkBodyMost = 1 << 30

// beanstalkConn is a connection to beanstalkd. After an error, it can no longer be used.
type beanstalkConn struct {
	nc net.Conn
	r  *bufio.Reader
}

// beanstalkReply is a reply that is no error.
type beanstalkReply struct {
	found    bool // there is such a job or tube
	id, body string
}

func (c *beanstalkConn) close() { _ = c.nc.Close() }

// ask sends a pipeline and returns its replies. The requests must fit into the buffers of the sockets.
func (c *beanstalkConn) ask(requests ...string) ([]beanstalkReply, error) {
	if len(requests) == 0 {
		return nil, nil
	}
	err := c.nc.SetDeadline(time.Now().Add(batchPatience))
	if err == nil {
		_, err = io.WriteString(c.nc, strings.Join(requests, "\r\n")+"\r\n")
	}
	replies := make([]beanstalkReply, len(requests))
	for i := 0; i < len(replies) && err == nil; i++ {
		replies[i], err = c.read()
	}
	if err != nil {
		return nil, fmt.Errorf("the source %s: %w", c.nc.RemoteAddr(), err)
	}
	return replies, nil
}

// askEach sends a command for each job or tube.
func (c *beanstalkConn) askEach(verb string, names []string) (replies []beanstalkReply, err error) {
	for some := range slices.Chunk(names, batchJobs) {
		requests := make([]string, len(some))
		for i, name := range some {
			requests[i] = verb + " " + name
		}
		more, err := c.ask(requests...)
		if err != nil {
			return nil, err
		}
		replies = append(replies, more...)
	}
	return replies, nil
}

func (c *beanstalkConn) read() (reply beanstalkReply, err error) {
	line, err := c.r.ReadSlice('\n')
	if err != nil {
		return reply, err
	}
	text := strings.TrimSpace(string(line))
	word, rest, _ := strings.Cut(text, " ")
	switch word {
	case "NOT_FOUND", "TIMED_OUT", "DEADLINE_SOON":
		return reply, nil
	case "USING", "WATCHING", "DELETED":
		return beanstalkReply{found: true}, nil
	case "FOUND", "RESERVED":
		reply.id, rest, _ = strings.Cut(rest, " ")
		fallthrough
	case "OK":
		if size, err := strconv.ParseUint(rest, 10, 64); err == nil && size <= beanstalkBodyMost {
			body := make([]byte, size+2)
			_, err = io.ReadFull(c.r, body)
			reply.found, reply.body = true, string(body[:size])
			return reply, err
		}
	}
	return reply, fmt.Errorf("it answers %.80q; is it beanstalkd?", text)
}

// text returns a value of statistics, or "". From version 1.13 on, beanstalkd puts names in quotes.
func (r beanstalkReply) text(key string) string {
	_, rest, _ := strings.Cut(r.body, "\n"+key+": ")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.Trim(value, `"`)
}

// number returns a value of statistics, or 0. A time that has just ended can be negative.
func (r beanstalkReply) number(key string) uint64 {
	n, _ := strconv.ParseUint(r.text(key), 10, 64)
	return n
}
