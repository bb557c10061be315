package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Config says which server a Client drives.
type Config struct {
	// BaseURL is the server's root, "http://127.0.0.1:8188". Required. Credentials
	// in it are sent as Basic auth, and never shown.
	BaseURL string
	// Dial connects to the server. Nil is the standard one.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Logger hears of oddities that are passed over. Nil discards.
	Logger *slog.Logger
	// SocketIdle is how long a socket may stay silent, pongs included, before it
	// counts as lost. 0 means five minutes.
	SocketIdle time.Duration
}

// Client makes ComfyUI's HTTP calls and opens its socket. It keeps no state
// between calls and is safe for concurrent use.
type Client struct {
	base    *url.URL // without credentials
	sign    string   // the Authorization header, "" = none
	dial    func(ctx context.Context, network, addr string) (net.Conn, error)
	http    *http.Client
	uploads *http.Client // waits longer for the response
	log     *slog.Logger
	idle    time.Duration
}

// New checks the configuration; it makes no call.
func New(cfg Config) (*Client, error) {
	base, sign, err := parseAddress(cfg.BaseURL)
	if err != nil {
		return nil, err
	}
	c := &Client{base: base, sign: sign, dial: cfg.Dial, log: cfg.Logger, idle: cfg.SocketIdle}
	if c.dial == nil {
		c.dial = (&net.Dialer{Timeout: 10 * time.Second, KeepAlive: 30 * time.Second}).DialContext
	}
	c.http, c.uploads = c.newHTTP(2*time.Minute), c.newHTTP(savingUpload)
	if c.log == nil {
		c.log = slog.New(slog.DiscardHandler)
	}
	if c.idle == 0 {
		c.idle = 5 * time.Minute
	}
	return c, nil
}

// URL is the server's root without credentials, for logs.
func (c *Client) URL() string { return c.base.String() }

// SystemStats asks how the server is; it is also the check that it lives.
func (c *Client) SystemStats(ctx context.Context) (comfy.SystemStats, error) {
	raw, err := c.GetJSON(ctx, "/system_stats")
	if err != nil {
		return comfy.SystemStats{}, err
	}
	s := comfy.SystemStats{Raw: raw}
	if err := json.Unmarshal(raw, &s); err != nil {
		return comfy.SystemStats{}, fmt.Errorf("invalid system_stats response: %w", err)
	}
	return s, nil
}

// ObjectInfo asks for all classes. It can take a server many seconds.
func (c *Client) ObjectInfo(ctx context.Context) (*workflow.ObjectInfo, error) {
	raw, err := c.GetJSON(ctx, "/object_info")
	if err != nil {
		return nil, err
	}
	return workflow.ParseObjectInfo(raw)
}

// GetJSON fetches any JSON document. Python's NaN is already null in it. A
// status other than 200 is a *StatusError.
func (c *Client) GetJSON(ctx context.Context, path string) (json.RawMessage, error) {
	return c.callJSON(ctx, http.MethodGet, path, nil)
}

// PostJSON posts a value as JSON and returns the answer as GetJSON does.
func (c *Client) PostJSON(ctx context.Context, path string, body any) (json.RawMessage, error) {
	return c.callJSON(ctx, http.MethodPost, path, rawjson.Encode(body))
}

func (c *Client) callJSON(ctx context.Context, method, path string, body []byte) (json.RawMessage, error) {
	raw, err := c.call(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	raw = rawjson.Sanitize(raw)
	if err := rawjson.Check(raw); err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	return raw, nil
}

// File fetches a file of at most limit bytes, and its Content-Type. A larger one
// is ErrTooLarge. The path is used as it is, because static files are not below /api.
func (c *Client) File(ctx context.Context, path string, limit int64) (body []byte, contentType string, err error) {
	ctx, cancel := context.WithTimeout(ctx, wholeAnswer)
	defer cancel()
	req, err := c.request(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, "", err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, "", fmt.Errorf("GET %s: %w", path, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, "", &StatusError{Method: http.MethodGet, Path: path, Status: resp.StatusCode}
	}
	if body, err = io.ReadAll(io.LimitReader(resp.Body, limit+1)); err != nil {
		return nil, "", fmt.Errorf("could not read the response to GET %s: %w", path, err)
	}
	if int64(len(body)) > limit {
		return nil, "", fmt.Errorf("GET %s: %w", path, rawjson.ErrTooLarge)
	}
	return body, resp.Header.Get("Content-Type"), nil
}

// Prompt submits a body as PromptRequest.Encode makes it. A refusal is a
// *PromptError; an answer that cannot be understood is a *StatusError.
func (c *Client) Prompt(ctx context.Context, body json.RawMessage) (comfy.PromptResponse, error) {
	raw, err := c.call(ctx, http.MethodPost, "/prompt", body)
	var status *StatusError
	if errors.As(err, &status) {
		return comfy.PromptResponse{}, promptError(status, raw)
	}
	if err != nil {
		return comfy.PromptResponse{}, err
	}
	var r comfy.PromptResponse
	if err := json.Unmarshal(rawjson.Sanitize(raw), &r); err != nil {
		return comfy.PromptResponse{}, fmt.Errorf("invalid response to the prompt: %w", err)
	}
	return r, nil
}

func promptError(status *StatusError, raw []byte) error {
	e := &comfy.PromptError{Status: status.Status}
	if json.Unmarshal(rawjson.Sanitize(raw), e) != nil || e.Detail.Type == "" && e.Detail.Message == "" {
		return status
	}
	return e
}

// Queue lists what runs and what waits.
func (c *Client) Queue(ctx context.Context) (comfy.Queue, error) {
	var q comfy.Queue
	raw, err := c.GetJSON(ctx, "/queue")
	if err != nil {
		return q, err
	}
	if err := json.Unmarshal(raw, &q); err != nil {
		return q, fmt.Errorf("invalid queue response: %w", err)
	}
	return q, nil
}

// History fetches one finished prompt; ok is false while it has not finished
// and when it is unknown.
func (c *Client) History(ctx context.Context, id string) (entry comfy.HistoryEntry, ok bool, err error) {
	raw, err := c.GetJSON(ctx, "/history/"+url.PathEscape(id))
	if err != nil {
		return entry, false, err
	}
	all, err := rawjson.ParseObject(raw)
	if err != nil {
		return entry, false, fmt.Errorf("invalid job history: %w", err)
	}
	one, ok := all.Lookup(id)
	if !ok {
		return entry, false, nil
	}
	if err := json.Unmarshal(one, &entry); err != nil {
		return entry, false, fmt.Errorf("invalid job history: %w", err)
	}
	return entry, true, nil
}

// DeleteHistory forgets finished prompts. Unknown ids are no error.
func (c *Client) DeleteHistory(ctx context.Context, ids ...string) error {
	return c.post(ctx, "/history", map[string]any{"delete": rawjson.NotNil(ids)})
}

// DeleteQueued takes waiting prompts out of the queue. Unknown ids are no error.
func (c *Client) DeleteQueued(ctx context.Context, ids ...string) error {
	return c.post(ctx, "/queue", map[string]any{"delete": rawjson.NotNil(ids)})
}

// Interrupt stops one running prompt. An id is required: without one a server
// stops whatever it runs, and that may be somebody else's.
func (c *Client) Interrupt(ctx context.Context, promptID string) error {
	if promptID == "" {
		return errors.New("a prompt ID is required to interrupt a job")
	}
	return c.post(ctx, "/interrupt", map[string]any{"prompt_id": promptID})
}

// Free asks the server to unload its models and drop its cache.
func (c *Client) Free(ctx context.Context) error {
	return c.post(ctx, "/free", map[string]any{"unload_models": true, "free_memory": true})
}

// UnloadModels asks the server to move its models out of the GPU. It keeps its cache.
func (c *Client) UnloadModels(ctx context.Context) error {
	return c.post(ctx, "/free", map[string]any{"unload_models": true})
}

func (c *Client) post(ctx context.Context, path string, body any) error {
	_, err := c.call(ctx, http.MethodPost, path, rawjson.Encode(body))
	return err
}

// call makes one request and reads the whole answer. With a *StatusError the
// answer is returned too.
func (c *Client) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, wholeAnswer)
	defer cancel()
	req, err := c.request(ctx, method, apiPath(path), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	defer resp.Body.Close()
	limit := largest(path)
	raw, err := io.ReadAll(io.LimitReader(resp.Body, limit+1))
	if err != nil {
		return nil, fmt.Errorf("could not read the response to %s %s: %w", method, path, err)
	}
	if int64(len(raw)) > limit {
		return nil, fmt.Errorf("could not read the response to %s %s: %w", method, path, rawjson.ErrTooLarge)
	}
	if resp.StatusCode != http.StatusOK {
		return raw, &StatusError{Method: method, Path: path, Status: resp.StatusCode, Body: string(raw[:min(len(raw), 200)])}
	}
	return raw, nil
}

// apiPath puts a route below /api, because ComfyUI has deprecated the routes without that prefix.
func apiPath(route string) string {
	if strings.HasPrefix(route, "/api/") || strings.HasPrefix(route, "/internal/") {
		return route
	}
	return "/api" + route
}

// request takes a path that is already escaped.
func (c *Client) request(ctx context.Context, method, path string, body io.Reader) (*http.Request, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.base.String()+path, body)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	if c.sign != "" {
		req.Header.Set("Authorization", c.sign)
	}
	return req, nil
}

// StatusError is an HTTP answer of the server that the caller did not hope for.
type StatusError struct {
	Method, Path string
	Status       int
	Body         string // its beginning, for the operator
}

func (e *StatusError) Error() string {
	body := e.Body
	if body != "" {
		body = ": " + body
	}
	return fmt.Sprintf("%s %s returned HTTP %d%s", e.Method, e.Path, e.Status, body)
}

// NotFound reports whether the server does not have the thing or the route.
func (e *StatusError) NotFound() bool { return e.Status == http.StatusNotFound }
