package main

// This file stands in for the services that a real shop would call. They are slow, and they fail on purpose.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

var (
	errDeclined = errors.New("HTTP 402: the card was declined")
	opened      = time.Now()
)

// charge is the payment gateway, which returns the same payment for the same key. It is down in every third minute.
func charge(ctx context.Context, key string, o Order) (payment string, err error) {
	switch {
	case int(time.Since(opened).Minutes())%3 == 2:
		return "", errors.New("HTTP 503: the gateway is down")
	case o.ID%25 == 3:
		return "", fmt.Errorf("order %d: %w", o.ID, errDeclined)
	case rand.N(8) == 0:
		return "", errors.New("HTTP 429: too many requests")
	}
	return fmt.Sprintf("paid-order-%d-%.8s", o.ID, key), spend(ctx, 200*time.Millisecond)
}

// sendMail is the mail server. Some addresses never work.
func sendMail(ctx context.Context, to string) error {
	switch {
	case strings.HasPrefix(to, "zoe"):
		return fmt.Errorf("SMTP 552: the mailbox of %s is full", to)
	case strings.Contains(to, "13@"):
		return fmt.Errorf("SMTP 550: there is no user %s", to)
	}
	return spend(ctx, 100*time.Millisecond)
}

// askForReview is a review site, which invites a customer once for each key.
func askForReview(ctx context.Context, _ string, _ Order) error {
	return spend(ctx, 100*time.Millisecond)
}

// resize is an image library with a bug. The worker turns its panic into a failure with a stack trace.
func resize(ctx context.Context, p Photo) error {
	if p.Number == 7 {
		panic("jpeg: invalid marker")
	}
	return spend(ctx, 4*time.Second)
}

func updateIndex(ctx context.Context, _ Product) error { return spend(ctx, 300*time.Millisecond) }

func readSales(ctx context.Context) (cents int, err error) {
	return rand.N(1_000_000), spend(ctx, 2*time.Second)
}

// spend waits for d on average, or until ctx ends.
func spend(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d/2 + rand.N(d)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
