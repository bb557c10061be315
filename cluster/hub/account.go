package hub

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// Service is a hub that accepts a token. Its value is its name for people.
type Service string

// The services.
const (
	HuggingFace Service = "Hugging Face"
	Civitai     Service = "Civitai"
)

// Site describes the service that a link is at. It is empty for any other link.
type Site struct {
	Service        Service
	TokenRejected  bool // the service has refused this server's current token
	TokenUnchecked bool // the service hasn't been asked about the token since it began to refuse downloads
}

func (s Service) hosts() []string {
	if s == Civitai {
		return civitaiHosts
	}
	return huggingFaceHosts
}

// Account holds the settings for one service. Both fields are optional.
type Account struct {
	Token string
	// Mirror is the origin of a mirror or mock, which receives every request for the service, and its token.
	// It may be a private address.
	Mirror string
}

// Accounts holds the settings for both services.
type Accounts struct{ HuggingFace, Civitai Account }

// Of returns the account for a service.
func (a Accounts) Of(s Service) Account {
	if s == Civitai {
		return a.Civitai
	}
	return a.HuggingFace
}

// WithToken returns a copy in which a service has another token.
func (a Accounts) WithToken(s Service, token string) Accounts {
	if s == Civitai {
		a.Civitai.Token = token
	} else {
		a.HuggingFace.Token = token
	}
	return a
}

// Serves reports whether a link is at a service or at its mirror.
func (a Accounts) Serves(s Service, link string) bool {
	u, err := url.Parse(link)
	return err == nil && a.serves(s, u)
}

func (a Accounts) serves(s Service, u *url.URL) bool {
	return u.Scheme == "https" && slices.Contains(s.hosts(), u.Host) || origin(u) == a.Of(s).Mirror
}

// at returns the account for an address, which is empty unless a service is there.
func (a Accounts) at(u *url.URL) Account {
	for _, s := range []Service{HuggingFace, Civitai} {
		if a.serves(s, u) {
			return a.Of(s)
		}
	}
	return Account{}
}

// Mirrored returns a link with its service's mirror in place of the service, if there is one.
func (a Accounts) Mirrored(l Link) Link {
	if u, err := url.Parse(l.URL); err == nil {
		if mirrored, ok := a.mirrored(u); ok {
			l.URL, l.Near = mirrored.String(), true
		}
	}
	return l
}

func (a Accounts) mirrored(u *url.URL) (*url.URL, bool) {
	mirror, err := url.Parse(a.at(u).Mirror)
	if err != nil || mirror.Host == "" {
		return u, false
	}
	moved := *u
	moved.Scheme, moved.Host = mirror.Scheme, mirror.Host
	return &moved, true
}

func origin(u *url.URL) string { return u.Scheme + "://" + u.Host }

// NewWithAccounts makes a Client that calls accounts for each request, so that changes apply immediately.
func NewWithAccounts(accounts func() Accounts) *Client {
	c := New(nil)
	c.accounts = accounts
	return c
}

// tokenAt returns the token that an address may receive, or "".
func (c *Client) tokenAt(u *url.URL) string {
	if token := c.tokens[origin(u)]; token != "" {
		return token
	}
	return c.accounts().at(u).Token
}

// HasToken reports whether requests for a link carry a token.
func (c *Client) HasToken(l Link) bool {
	u, err := url.Parse(l.URL)
	return err == nil && l.Tokens && c.tokenAt(u) != ""
}

// Identity describes a token.
type Identity struct {
	User string
	// NoGatedAccess is set for a fine-grained Hugging Face token without the permission to read gated repositories.
	NoGatedAccess bool
}

// ErrTokenRefused means that a service doesn't know a token.
var ErrTokenRefused = errors.New("the token is invalid, expired or revoked")

// Identify asks a service whose token the client has. Its error is ErrTokenRefused or a catalogue.Trouble.
func (c *Client) Identify(ctx context.Context, s Service) (Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	at := &url.URL{Scheme: "https", Host: s.hosts()[0], Path: "/api/whoami-v2"}
	if s == Civitai {
		at.Path = "/api/v1/me"
	}
	r, err := c.send(ctx, request{method: http.MethodGet, link: Link{Tokens: true}}, at, at)
	if err != nil {
		return Identity{}, err
	}
	defer func() { _ = r.Body.Close() }()
	switch r.StatusCode {
	case http.StatusOK:
	case http.StatusUnauthorized:
		return Identity{}, ErrTokenRefused
	default:
		return Identity{}, c.refusal(r, false)
	}
	var said struct {
		Name, Username string
		Auth           struct {
			AccessToken struct {
				FineGrained *struct{ CanReadGatedRepos bool }
			}
		}
	}
	if json.NewDecoder(io.LimitReader(r.Body, maxAnswer)).Decode(&said) != nil {
		return Identity{}, catalogue.WebPage
	}
	if s == Civitai {
		said.Name = said.Username
	}
	if said.Name == "" {
		return Identity{}, catalogue.WebPage
	}
	scope := said.Auth.AccessToken.FineGrained
	return Identity{User: cluster.Plain(said.Name, 100), NoGatedAccess: scope != nil && !scope.CanReadGatedRepos}, nil
}
