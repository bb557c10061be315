package publicaddress

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Presence says whether an address is serving this workshop.
type Presence int

// The values of Presence.
const (
	Unknown Presence = iota // silence or a stranger, either of which this machine's own network could cause
	Serving
	Absent
)

// Checker finds out whether an address is serving this workshop, and explains the answer.
type Checker interface {
	Check(ctx context.Context, address string) (_ Presence, detail string)
}

// Member is the Checker of the server that has this signing key.
type Member struct{ Key ed25519.PrivateKey }

// Check implements Checker.
func (m Member) Check(ctx context.Context, address string) (Presence, string) {
	if address == "" {
		return Unknown, "this machine doesn't know the workshop's usual address"
	}
	token, err := signin.NewProbeToken(m.Key, time.Now())
	if err != nil {
		return Unknown, err.Error()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	t := Target{URL: address, Token: token, Dialer: &net.Dialer{Timeout: dialTimeout}}
	first, err := t.send(ctx, prefix, nil, 0)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return Absent, address + " is refusing connections"
	case err != nil:
		return Unknown, t.explainError(err)[0].Detail
	case first.status >= http.StatusBadGateway:
		return Absent, fmt.Sprintf("%s is answering with an error (HTTP %d)", address, first.status)
	case first.header.Get(header) != "accepted":
		return Unknown, t.explainStranger(ctx, first)[0].Detail
	}
	if health, err := t.send(ctx, "/healthz", nil, 0); err == nil && health.status == http.StatusServiceUnavailable {
		return Unknown, address + " reaches this workshop, but that server isn't ready"
	}
	return Serving, address + " is serving this workshop"
}
