package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/written"
)

// client asks the site of a running agent, for one command and its terminal.
type client struct {
	*terminal
	base  string // http://HOST:PORT
	token string
	actor string // the person at the keyboard, for the audit
	http  *http.Client
}

// stateDir is the state folder that is meant; named says that somebody said so.
func stateDir(t *terminal, g *grammar) (dir string, named bool) {
	if g.StateDir != nil {
		return *g.StateDir, true
	}
	if v := t.getenv("COMFYUME_STATE_DIR"); v != "" {
		return v, true
	}
	return config.DefaultStateDir(), false
}

// whose is the state folder of the agent to talk to. When nobody names one it is that of
// the usual folder, else of any agent that this user runs here, else of the installed service.
func whose(t *terminal, g *grammar) string {
	dir, named := stateDir(t, g)
	if named || g.Addr != "" {
		return dir
	}
	running := site.Running()
	if len(running) > 0 && !site.Listens(dir) {
		dir = running[0]
	}
	if unit := t.installedService(); unit != nil && len(running) == 0 && !site.Listens(dir) {
		dir = unit.StateDir()
	}
	if others := slices.DeleteFunc(running, func(d string) bool { return d == dir }); len(others) > 0 {
		fmt.Fprintf(t.err, "%d agents are running on this machine; using the one in %s. To use another: --state-dir=%s\n", len(others)+1, dir, others[0])
	}
	return dir
}

// connect finds the agent through its state folder.
func connect(t *terminal, g *grammar) (*client, error) {
	return connectTo(t, g, whose(t, g))
}

// connectTo finds the agent that uses a state folder.
func connectTo(t *terminal, g *grammar, dir string) (*client, error) {
	addr := g.Addr
	if addr == "" {
		b, err := readStateFile(dir, site.AddressFile)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, &exit{exitUnreachable, fmt.Sprintf("no agent is running with the state folder %s: start one, or choose another folder with --state-dir", dir)}
		case errors.Is(err, fs.ErrPermission):
			return nil, &exit{exitUnreachable, fmt.Sprintf("cannot read the state folder %s: permission denied; run this command with sudo", dir)}
		case err != nil:
			return nil, &exit{exitUnreachable, fmt.Sprintf("cannot read the state folder: %v", err)}
		}
		addr = strings.TrimSpace(string(b))
	}
	token, err := readStateFile(dir, site.TokenFile)
	if err != nil {
		return nil, &exit{exitUnreachable, fmt.Sprintf("cannot read the agent's token: %v; run this command as the agent's user and set --state-dir to its state folder", err)}
	}
	actor := ""
	if u, err := user.Current(); err == nil {
		actor = u.Username
	}
	return &client{terminal: t, base: "http://" + addr, token: strings.TrimSpace(string(token)), actor: actor, http: &http.Client{Timeout: g.Timeout}}, nil
}

// readStateFile refuses a symbolic link. The folder belongs to the service's user, who could
// otherwise make root send one of its own files as the token.
func readStateFile(dir, name string) ([]byte, error) {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(f)
	return content, errors.Join(err, f.Close())
}

// patience is how long the acts may take that move the whole table.
const patience = 10 * time.Minute

// patient is c for acts that take longer than an answer does.
func (c *client) patient() *client {
	long := *c
	long.http = &http.Client{Timeout: max(patience, c.http.Timeout)}
	return &long
}

// view reads what the dashboard shows.
func (c *client) view(ctx context.Context) (v status.View, err error) {
	err = c.get(ctx, "/api/status", nil, &v)
	return v, err
}

// act asks for what a button does.
func (c *client) act(ctx context.Context, a status.Action) error {
	return c.post(ctx, "/api/act", nil, a, nil)
}

// asked is a client as packages of commands need it.
type asked struct{ *client }

// Act does what a button does.
func (a asked) Act(ctx context.Context, act status.Action) error { return a.act(ctx, act) }

// Post sends JSON and reads the answer into out.
func (a asked) Post(ctx context.Context, path string, body, out any) error {
	return a.post(ctx, path, nil, body, out)
}

// Get reads JSON into out.
func (a asked) Get(ctx context.Context, path string, out any) error {
	return a.get(ctx, path, nil, out)
}

// Told answers as JSON, or with a sentence.
func (a asked) Told(v any, format string, args ...any) error { return a.told(v, format, args...) }

// Show answers as JSON, or in columns.
func (a asked) Show(v any, write func(io.Writer)) error { return a.show(v, write) }

// Ask posts a request that may take its time.
func (a asked) Ask(ctx context.Context, path string, in, out any) error {
	return a.patient().post(ctx, path, nil, in, out)
}

// Sure asks whether to go on.
func (a asked) Sure(question string) error { return asking{}.confirm(a.terminal, question) }

// done asks for what a button does and answers when it is done.
func (c *client) done(ctx context.Context, a status.Action, v any, format string, args ...any) error {
	if err := c.act(ctx, a); err != nil {
		return err
	}
	return c.told(v, format, args...)
}

// get reads a JSON answer into out.
func (c *client) get(ctx context.Context, path string, query url.Values, out any) error {
	return c.call(ctx, http.MethodGet, path, query, nil, out)
}

// post sends a JSON body.
func (c *client) post(ctx context.Context, path string, query url.Values, body, out any) error {
	raw, err := json.Marshal(body)
	if err != nil {
		return fmt.Errorf("could not build the request: %w", err)
	}
	return c.call(ctx, http.MethodPost, path, query, bytes.NewReader(raw), out)
}

// call asks, and reads the JSON answer into out unless that is nil.
func (c *client) call(ctx context.Context, method, path string, query url.Values, body io.Reader, out any) error {
	code, raw, err := c.raw(ctx, method, path, query, body)
	switch {
	case err != nil:
		return err
	case code != http.StatusOK:
		return refusal(code, raw)
	case out == nil:
		return nil
	}
	return decodeResponse(raw, out)
}

func decodeResponse(raw []byte, out any) error {
	if err := json.Unmarshal(raw, out); err != nil {
		return fmt.Errorf("could not read the agent's response (%s); check that the address is the agent's and that it runs this version", cluster.MessageOf(written.JSONError(raw, err)))
	}
	return nil
}

// maxAnswer bounds what is read of an answer, in bytes.
const maxAnswer = 64 << 20

// raw asks and reads the whole answer.
func (c *client) raw(ctx context.Context, method, path string, query url.Values, body io.Reader) (code int, answer []byte, err error) {
	r, err := c.open(ctx, method, path, query, body)
	if err != nil {
		return 0, nil, err
	}
	defer r.Body.Close()
	answer, err = io.ReadAll(io.LimitReader(r.Body, maxAnswer))
	if err != nil {
		return 0, nil, c.silent(method, err)
	}
	return r.StatusCode, answer, nil
}

// open asks and leaves the answer to be read.
func (c *client) open(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Response, error) {
	u := c.base + path
	if len(query) > 0 {
		u += "?" + query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, u, body)
	if err != nil {
		return nil, fmt.Errorf("could not build the request: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(site.ActorHeader, c.actor)
	r, err := c.http.Do(req)
	if err != nil {
		return nil, c.silent(method, err)
	}
	return r, nil
}

// silent says of an agent that gives no answer whether what was asked for may
// happen nevertheless.
func (c *client) silent(method string, err error) error {
	var timeout interface{ Timeout() bool }
	if errors.As(err, &timeout) && timeout.Timeout() {
		text := fmt.Sprintf("the agent at %s did not respond within %s", c.base, c.http.Timeout)
		if method != http.MethodGet {
			text += ": " + cure.MayHappen.Say()
		}
		return &exit{exitUnreachable, text}
	}
	var broken *url.Error
	if errors.As(err, &broken) {
		return &exit{exitUnreachable, fmt.Sprintf("cannot reach the agent at %s. Is it running? (%v)", c.base, broken.Err)}
	}
	return &exit{exitUnreachable, fmt.Sprintf("the agent's response was interrupted: %v", err)}
}

// refusal reads the agent's own sentence.
func refusal(code int, raw []byte) error {
	var e cluster.Error
	if json.Unmarshal(raw, &e) == nil && e.Message != "" {
		return &e
	}
	return fmt.Errorf("the agent returned HTTP %d", code)
}
