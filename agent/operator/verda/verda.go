// Package verda reads what machines cost at Verda, and which the account has. It promises to keep the last
// answer for a while when the API is silent. It refuses to rent, stop or delete anything. Paths and fields
// are those of Verda's Python SDK 1.25.
package verda

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// API is Verda's.
const API = "https://api.verda.com/v1"

// Client is safe for concurrent use. Without an ID it knows nothing.
type Client struct {
	URL, ID, Secret string

	asked time.Time // Refresh's own
	mu    sync.Mutex
	known account
	err   error
}

type account struct {
	at       time.Time
	currency string
	types    []struct {
		Name  string `json:"instance_type"`
		Model string
		Price json.Number `json:"price_per_hour"` // in quotes
		Spot  json.Number `json:"spot_price"`
		GPU   struct {
			N int `json:"number_of_gpus"`
		}
	}
	instances []struct {
		Hostname, Status string
		Type             string    `json:"instance_type"`
		Spot             bool      `json:"is_spot"`
		Created          time.Time `json:"created_at"`
	}
}

// Refresh asks anew if a minute has passed.
func (c *Client) Refresh(ctx context.Context, currency string) error {
	if c.ID == "" || time.Since(c.asked) < time.Minute {
		return nil
	}
	if c.asked = time.Now(); currency != "USD" {
		currency = "EUR" // it has these two
	}
	var grant struct {
		Token string `json:"access_token"`
	}
	a := account{at: c.asked, currency: currency}
	body, _ := json.Marshal(map[string]string{"grant_type": "client_credentials", "client_id": c.ID, "client_secret": c.Secret})
	err := c.call(ctx, "POST /oauth2/token", "", body, &grant)
	if err == nil {
		err = cmp.Or(c.call(ctx, "GET /instance-types?currency="+strings.ToLower(currency), grant.Token, nil, &a.types), c.call(ctx, "GET /instances", grant.Token, nil, &a.instances))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.known, c.err = a, nil
	} else if time.Since(c.known.at) > 5*time.Minute {
		c.known, c.err = account{}, err
	}
	return err
}

func (c *Client) call(ctx context.Context, route, token string, body []byte, out any) error {
	method, path, _ := strings.Cut(route, " ")
	req, err := http.NewRequestWithContext(ctx, method, c.URL+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if req.Header.Set("Content-Type", "application/json"); token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := (&http.Client{Timeout: 20 * time.Second}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s returned HTTP %d", route, resp.StatusCode)
	}
	return json.NewDecoder(io.LimitReader(resp.Body, 8<<20)).Decode(out)
}

// Err is why nothing is known although there is an ID.
func (c *Client) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

func (a *account) price(n json.Number) jobs.Price {
	if f, err := n.Float64(); err == nil && f > 0 && f < 1000 {
		return jobs.Price{Hour: int64(math.Round(f * 1e6)), Currency: a.currency}
	}
	return jobs.Price{}
}

// Billed is the list price of the instance whose host name a node has, and since when it exists, in
// milliseconds; zero if there is none. One that is shut down is billed too.
func (c *Client) Billed(node string) (_ jobs.Price, since int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.known.at) > 6*time.Minute { // of a time when this node led before
		return jobs.Price{}, 0
	}
	for _, in := range c.known.instances {
		if host := strings.ToLower(in.Hostname); node != host && node != "comfyume-"+host || in.Status != "running" && in.Status != "offline" {
			continue
		}
		for _, t := range c.known.types {
			if in.Spot {
				t.Price = t.Spot
			}
			if t.Name == in.Type {
				return c.known.price(t.Price), in.Created.UnixMilli()
			}
		}
	}
	return jobs.Price{}, 0
}

// Offer is the lowest price on demand of a machine with one such GPU; zero if there is none.
func (c *Client) Offer(device string) (best jobs.Price) {
	c.mu.Lock()
	defer c.mu.Unlock()
	words := strings.Fields(strings.ReplaceAll(strings.ToLower(device), "-", " "))
	for _, t := range c.known.types {
		other := slices.ContainsFunc(strings.Fields(strings.ToLower(t.Model)), func(w string) bool { return !slices.Contains(words, w) })
		if p := c.known.price(t.Price); t.GPU.N == 1 && t.Model != "" && !other && p.Hour > 0 && (best.Hour == 0 || p.Hour < best.Hour) {
			best = p
		}
	}
	return best
}
