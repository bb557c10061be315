package verda

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	routeToken  = "POST /oauth2/token"
	routeCreate = "POST /instances"
	routeScript = "POST /scripts"
	routeSecret = "POST /secrets"

	callTimeout       = 20 * time.Second
	maxReplyBytes     = 8 << 20
	maxMessageRunes   = 200
	defaultRetryAfter = 30 * time.Second
	maxRetryAfter     = 10 * time.Minute
	pageSize          = 100
	maxPages          = 50

	// placeholderID stands for anything that a dry run would have created.
	placeholderID = "dry-run"
)

// session is the state that calls share.
type session struct {
	mu        sync.Mutex
	token     string
	owner     Credentials // of token
	renewAt   time.Time
	notBefore time.Time   // set by a 429
	rejected  Credentials // the last that Verda refused, until a call succeeds
}

// Rejected reports whether Verda has refused the current credentials since it last accepted a call.
func (c *Client) Rejected() bool {
	credentials := c.Credentials()
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	return credentials.ID != "" && credentials == c.session.rejected
}

// record notes what a call's outcome says about its credentials. An outage says nothing.
func (s *session) record(used Credentials, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var failure *Error
	switch {
	case err == nil:
		s.rejected = Credentials{}
	case errors.Is(err, ErrUnauthorized), errors.Is(err, ErrInvalid) && errors.As(err, &failure) && failure.Route == routeToken:
		s.rejected = used
	}
}

// call sends an authenticated request and returns the body of a successful reply. route is a method and
// a path, with any query.
func (c *Client) call(ctx context.Context, route string, in any) ([]byte, error) {
	if !c.Configured() {
		return nil, ErrNotConfigured
	}
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return nil, fmt.Errorf("could not encode %s: %w", route, err)
		}
	}
	if c.DryRun != nil && !strings.HasPrefix(route, "GET ") {
		c.DryRun(strings.TrimSpace(route + " " + string(body)))
		return []byte(placeholderID), nil
	}
	credentials := c.Credentials()
	reply, err := c.sendSignedIn(ctx, route, body)
	c.session.record(credentials, err)
	return reply, err
}

func (c *Client) sendSignedIn(ctx context.Context, route string, body []byte) ([]byte, error) {
	token, fresh, err := c.accessToken(ctx, "")
	if err != nil {
		return nil, err
	}
	reply, err := c.send(ctx, route, token, body)
	if fresh || !errors.Is(err, ErrUnauthorized) {
		return reply, err
	}
	// A request that was refused for its token had no effect, so even an order can be repeated.
	if token, _, err = c.accessToken(ctx, token); err != nil {
		return nil, err
	}
	return c.send(ctx, route, token, body)
}

// accessToken returns the cached token, or signs in if that has expired or is the rejected one.
func (c *Client) accessToken(ctx context.Context, rejected string) (token string, fresh bool, err error) {
	s, credentials := &c.session, c.Credentials()
	s.mu.Lock()
	token, owner, renewAt := s.token, s.owner, s.renewAt
	s.mu.Unlock()
	if token != rejected && owner == credentials && time.Now().Before(renewAt) {
		return token, false, nil
	}
	body, err := json.Marshal(map[string]string{"grant_type": "client_credentials", "client_id": credentials.ID, "client_secret": credentials.Secret})
	if err != nil {
		return "", false, fmt.Errorf("could not encode the credentials: %w", err)
	}
	var grant struct {
		Token   string  `json:"access_token"`
		Seconds float64 `json:"expires_in"`
	}
	reply, err := c.send(ctx, routeToken, "", body)
	if err == nil && (json.Unmarshal(reply, &grant) != nil || grant.Token == "") {
		err = unreadable(routeToken)
	}
	var failure *Error
	if errors.As(err, &failure) {
		failure.uncertain = false // the caller's own request was never sent
		if errors.Is(err, ErrNotFound) || errors.Is(err, ErrBusy) {
			failure.kind = ErrUnauthorized // and this says nothing about the thing it asked for
		}
	}
	if err != nil {
		return "", false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.token, s.owner = grant.Token, credentials
	s.renewAt = time.Now().Add(time.Duration(min(grant.Seconds, 86400) * 0.9 * float64(time.Second)))
	return grant.Token, true, nil
}

func (c *Client) send(ctx context.Context, route, token string, body []byte) ([]byte, error) {
	method, path, _ := strings.Cut(route, " ")
	route, _, _ = strings.Cut(route, "?")
	c.session.mu.Lock()
	wait := time.Until(c.session.notBefore)
	c.session.mu.Unlock()
	if wait > 0 {
		return nil, &Error{Route: route, Message: "waiting for the rate limit to reset", RetryAfter: wait, kind: ErrRateLimited}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(c.URL, "/")+path, bytes.NewReader(body))
	if err != nil {
		return nil, &Error{Route: route, Message: "the API address is not a valid URL"}
	}
	req.Header.Set("Content-Type", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	client := *cmp.Or(c.HTTP, http.DefaultClient)
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // it would resend the secret
	resp, err := client.Do(req)
	if err != nil {
		return nil, c.noReply(ctx, route, err)
	}
	defer func() { _ = resp.Body.Close() }() // nothing was written to it
	reply, err := io.ReadAll(io.LimitReader(resp.Body, maxReplyBytes))
	if err != nil {
		return nil, c.noReply(ctx, route, err)
	}
	if resp.StatusCode/100 == 2 {
		return reply, nil
	}
	code, message := readRefusal(reply)
	if route == routeScript || route == routeSecret {
		message = "" // it could quote the request, which holds an auth key
	}
	failure := refusal(route, resp.StatusCode, code, c.sanitise(message, token))
	if resp.StatusCode == http.StatusTooManyRequests {
		failure.RetryAfter = parseRetryAfter(resp.Header.Get("Retry-After"))
		c.session.mu.Lock()
		c.session.notBefore = time.Now().Add(failure.RetryAfter)
		c.session.mu.Unlock()
	}
	return nil, failure
}

func (c *Client) noReply(ctx context.Context, route string, err error) *Error {
	var withURL *url.Error
	if errors.As(err, &withURL) {
		err = withURL.Err
	}
	var op *net.OpError
	neverSent := errors.As(err, &op) && op.Op == "dial"
	return &Error{Route: route, Message: c.sanitise(err.Error(), ""), kind: ctx.Err(), uncertain: !neverSent}
}

// sanitise makes a remote message one short line without credentials.
func (c *Client) sanitise(message, token string) string {
	credentials := c.Credentials()
	for _, secret := range []string{credentials.Secret, token, credentials.ID} {
		if len(secret) >= 6 { // anything shorter would match ordinary words
			message = strings.ReplaceAll(message, secret, "[hidden]")
		}
	}
	words := strings.FieldsFunc(message, func(r rune) bool { return r == ' ' || !strconv.IsPrint(r) })
	line := []rune(strings.Join(words, " "))
	return string(line[:min(len(line), maxMessageRunes)])
}

func parseRetryAfter(header string) time.Duration {
	wait := defaultRetryAfter
	if seconds, err := strconv.ParseInt(header, 10, 32); err == nil {
		wait = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(header); err == nil {
		wait = time.Until(at)
	}
	return min(max(wait, time.Second), maxRetryAfter)
}

func get[T any](ctx context.Context, c *Client, path string) (out T, err error) {
	reply, err := c.call(ctx, "GET "+path, nil)
	if err == nil && json.Unmarshal(reply, &out) != nil {
		err = unreadable("GET " + path)
	}
	return out, err
}

// list reads every page. It stops at a page without new items, in case the server ignores paging.
func list[T any](ctx context.Context, c *Client, path string, query url.Values, key func(T) string) ([]T, error) {
	var all []T
	seen := map[string]bool{}
	query.Set("pageSize", strconv.Itoa(pageSize))
	for number := 1; number <= maxPages; number++ {
		query.Set("page", strconv.Itoa(number))
		page, err := get[[]T](ctx, c, path+"?"+query.Encode())
		if number == 1 && errors.Is(err, ErrInvalid) { // not every list is known to accept paging
			query.Del("page")
			query.Del("pageSize")
			return get[[]T](ctx, c, path+"?"+query.Encode())
		}
		if err != nil {
			return nil, err
		}
		before := len(all)
		for _, item := range page {
			if !seen[key(item)] {
				seen[key(item)] = true
				all = append(all, item)
			}
		}
		if len(page) < pageSize || len(all) == before {
			return all, nil
		}
	}
	return nil, &Error{Route: "GET " + path, Status: http.StatusOK, Message: "the list has too many pages"}
}

var idPattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)

// itemPath refuses an id that would address something else, such as the whole collection.
func itemPath(collection, id string) (string, error) {
	if !idPattern.MatchString(id) {
		return "", fmt.Errorf("%q is not a valid Verda name or id", id)
	}
	return collection + "/" + id, nil
}

func getItem[T any](ctx context.Context, c *Client, collection, id, suffix string) (out T, err error) {
	path, err := itemPath(collection, id)
	if err != nil {
		return out, err
	}
	return get[T](ctx, c, path+suffix)
}

// deleteItem succeeds if the item is already gone.
func (c *Client) deleteItem(ctx context.Context, collection, id, query string) error {
	path, err := itemPath(collection, id)
	if err != nil {
		return err
	}
	_, err = c.call(ctx, "DELETE "+path+query, nil)
	return ignoreNotFound(err)
}

// create posts a new thing and returns its id, which arrives bare, quoted or in an object.
func (c *Client) create(ctx context.Context, route string, in any) (string, error) {
	reply, err := c.call(ctx, route, in)
	if err != nil {
		return "", err
	}
	var created struct{ ID string }
	if json.Unmarshal(reply, &created) != nil {
		created.ID = strings.Trim(string(reply), "\" \r\n")
	}
	if !idPattern.MatchString(created.ID) {
		return "", unreadable(route)
	}
	return created.ID, nil
}

// amount is a sum of money in millionths. Verda sends a number in some places and a string in others.
type amount int64

func (a *amount) UnmarshalJSON(data []byte) error {
	text := strings.Trim(string(data), `"`)
	if text == "" || text == "null" {
		return nil
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(f) || math.Abs(f) > 1e12 {
		return fmt.Errorf("%s is not a valid amount", data)
	}
	*a = amount(math.Round(f * 1e6))
	return nil
}
