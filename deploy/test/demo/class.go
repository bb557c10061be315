package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ahelme/comfyume/deploy/test/chaos/oracle"
)

const (
	classSize = 20
	// guest is the user's own account. Its script only prepares a short film.
	guest = "guest"
)

// A pace sets how much work a class makes.
type pace struct {
	render        time.Duration // how long a job takes
	think         time.Duration // the longest pause between one account's jobs
	width, height int           // of the videos
}

// usernames returns the guest, then the test accounts.
func usernames() []string {
	names := []string{guest}
	for i := range classSize {
		names = append(names, fmt.Sprintf("test%02d", i+1))
	}
	return names
}

// A class runs the scripts of all accounts.
type class struct {
	accounts []*account // without the guest

	endLesson, cancel context.CancelFunc
	scripts, others   sync.WaitGroup
}

// startClass prepares the guest's film, then starts the test accounts.
func startClass(ctx context.Context, gatewayURL, password string, cfg config) *class {
	c := &class{}
	ctx, c.cancel = context.WithCancel(ctx)
	lesson, endLesson := context.WithCancel(ctx)
	c.endLesson = endLesson
	// The harness records its findings in a book. The demo has its own audit, and never reads it.
	book, gateway := oracle.NewBook(), oracle.Door{Name: "the gateway", URL: gatewayURL}
	setUp, cancel := context.WithTimeout(ctx, cfg.timeout)
	defer cancel()
	for i, name := range usernames() {
		a := &account{number: i, pace: cfg.pace, session: oracle.NewSession(book, name, password, gateway)}
		if name == guest {
			a.prepareFilm(setUp)
			continue
		}
		// Signing in one at a time avoids the gateway's limit on simultaneous password checks.
		a.try(setUp, "/workshop/class", nil, nil)
		c.accounts = append(c.accounts, a)
	}
	for _, a := range c.accounts {
		c.scripts.Go(func() { a.attend(ctx, lesson) })
		// An open WebSocket makes the dashboard show the account as online.
		c.others.Go(func() { oracle.NewPage(book, a.session.User, password, gateway).Open(ctx) })
	}
	return c
}

// dismiss stops the accounts from queuing more jobs. The channel is closed once their last jobs have ended.
func (c *class) dismiss() <-chan struct{} {
	c.endLesson()
	done := make(chan struct{})
	c.others.Go(func() {
		c.scripts.Wait()
		close(done)
	})
	return done
}

// close interrupts the scripts and waits for them. It may be called more than once.
func (c *class) close() {
	c.cancel()
	c.scripts.Wait()
	c.others.Wait()
}

// sleep waits for a duration, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
