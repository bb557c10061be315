// Package verda is a client for the API of the GPU provider Verda. Paths and fields follow Verda's
// Python SDK 1.25 and Go SDK 1.4; it has only been run against deploy/test/verdamock.
//
// No call sleeps or is repeated, except once after an expired token, so the caller decides what an
// uncertain outcome means (see Uncertain). No call can delete a shared volume, and errors contain
// neither credentials nor startup scripts. Amounts are millionths of a currency unit.
package verda

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// API is the address of Verda's API.
const API = "https://api.verda.com/v1"

// Client is safe for concurrent use. Without a URL and an ID, every call fails with ErrNotConfigured.
type Client struct {
	URL, ID, Secret string
	// Stored, if set, supplies the credentials while ID is empty. They may change between calls.
	Stored func() Credentials

	// HTTP sends the requests; nil means http.DefaultClient. Redirects are never followed.
	HTTP *http.Client
	// DryRun, if set, receives a description of each call that would change something. Such calls
	// are not sent, and succeed with placeholder ids.
	DryRun func(call string)

	session session

	asked time.Time // Refresh's own
	mu    sync.Mutex
	known account
	err   error
}

// Credentials are a client ID and its secret.
type Credentials struct{ ID, Secret string }

// Credentials returns the ones that the next call will use.
func (c *Client) Credentials() Credentials {
	if c.ID == "" && c.Stored != nil {
		return c.Stored()
	}
	return Credentials{c.ID, c.Secret}
}

// Configured reports whether the client has an address and credentials.
func (c *Client) Configured() bool { return c.URL != "" && c.Credentials().ID != "" }

// WithDryRun returns a client for the same account whose DryRun is report.
func (c *Client) WithDryRun(report func(call string)) *Client {
	return &Client{URL: c.URL, ID: c.ID, Secret: c.Secret, Stored: c.Stored, HTTP: c.HTTP, DryRun: report}
}

// account is what Refresh read last.
type account struct {
	at        time.Time
	currency  string
	types     []Type
	instances []Instance
}

// Refresh reads prices and instances for Billed and Offer, at most once a minute. If the API fails, the
// last answer is kept for five minutes.
func (c *Client) Refresh(ctx context.Context, currency string) error {
	if c.Credentials().ID == "" || time.Since(c.asked) < time.Minute {
		return nil
	}
	c.asked = time.Now()
	a, err := c.readAccount(ctx, PriceCurrency(currency))
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.known, c.err = a, nil
	} else if time.Since(c.known.at) > 5*time.Minute {
		c.known, c.err = account{}, err
	}
	return err
}

func (c *Client) readAccount(ctx context.Context, currency string) (a account, err error) {
	a = account{at: time.Now(), currency: currency}
	if a.types, err = c.Types(ctx, currency); err != nil {
		return a, err
	}
	if a.instances, err = c.Instances(ctx); err != nil {
		return a, err
	}
	// An instance's own price is in the account's currency. If that is unknown or another one, the
	// list price for the instance's location is used instead.
	balance, err := c.Balance(ctx)
	ownPrices := err == nil && balance.Currency == currency
	for i, in := range a.instances {
		if ownPrices && in.Price > 0 {
			continue
		}
		a.instances[i].Price = 0
		if t := slices.IndexFunc(a.types, func(t Type) bool { return t.Name == in.Type }); t >= 0 {
			a.instances[i].Price = a.types[t].Price(in.Location, in.Spot)
		}
	}
	return a, nil
}

// Err is why nothing is known although there is an ID.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

func (a *account) price(hour int64) jobs.Price {
	if hour > 0 && hour < 1000e6 {
		return jobs.Price{Hour: hour, Currency: a.currency}
	}
	return jobs.Price{}
}

// Billed is the price of the instance whose host name a node has, and since when it exists, in
// milliseconds; zero if there is none. One that is shut down is billed too.
func (c *Client) Billed(node string) (_ jobs.Price, since int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.known.at) > 6*time.Minute { // of a time when this node led before
		return jobs.Price{}, 0
	}
	for _, in := range c.known.instances {
		host := strings.ToLower(in.Hostname)
		if (node == host || node == "comfyume-"+host) && in.Billed() && in.Price > 0 {
			return c.known.price(in.Price), in.Created.UnixMilli()
		}
	}
	return jobs.Price{}, 0
}

// Offer is the lowest price on demand of a machine with one such GPU; zero if there is none.
func (c *Client) Offer(device string) (best jobs.Price) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known.price(Cheapest(c.known.types, device).Hour)
}

// Cheapest is the lowest on-demand price among the types with one GPU of a model, or zero.
func Cheapest(types []Type, device string) (best jobs.Price) {
	words := strings.Fields(strings.ReplaceAll(strings.ToLower(device), "-", " "))
	for _, t := range types {
		other := slices.ContainsFunc(strings.Fields(strings.ToLower(t.Model)), func(w string) bool { return !slices.Contains(words, w) })
		if hour := t.Price("", false); t.GPUs == 1 && t.Model != "" && !other && hour > 0 && (best.Hour == 0 || hour < best.Hour) {
			best = jobs.Price{Hour: hour, Currency: t.Currency}
		}
	}
	return best
}
