package connections

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	testTimeout = 45 * time.Second // below the 60 seconds after which reverse proxies usually give up
	maxMessage  = 2000             // bytes
)

var errGPUOnly = cluster.Errorf(cluster.Forbidden, "This is a GPU-only machine. Use the dashboard on a server to manage connections.")

// form is a kind with its stored values. For a secret, it only says that one is set.
type form struct {
	status.Connection
	Help    string   `json:"help"`
	Fields  []Field  `json:"fields"`
	Values  Values   `json:"values"`
	Secrets []string `json:"secrets"` // the names of the secret fields that are set

	// These belong to a failed test. They are not in the dashboard's view, which assistants can read.
	Detail  string `json:"detail,omitempty"`
	Command string `json:"command,omitempty"`
}

type listing struct {
	Connections []form `json:"connections"`
}

type request struct {
	Name   string `json:"name"`
	Values Values `json:"values"` // a test without values uses the stored ones
	// StopOnWarning refuses a save if the test ends with a warning.
	StopOnWarning bool `json:"stop_on_warning,omitempty"`
}

type reply struct {
	Code    cluster.Code `json:"code,omitempty"` // set if the request failed
	Message string       `json:"message"`
	Command string       `json:"command,omitempty"`
	Detail  string       `json:"detail,omitempty"`
	Warning bool         `json:"warning,omitempty"` // the values work, but the message names a risk
}

// change is one request in progress.
type change struct {
	node          *node.Node
	kind          *Kind
	entered       Values
	stored, next  Values
	stopOnWarning bool
}

// Operations returns those of the Connections page.
func (s *Service) Operations() api.Table {
	return api.Table{
		api.Op("connections.list", "GET /api/connections", api.Services, api.JSON(s.list), "List the connections and their fields. Secrets are never returned."),
		api.Op("connections.test", "POST /api/connections/test", api.Services, s.handle(s.test), "Test a connection. The status is 400 if the test fails.").Needs("name"),
		api.Op("connections.save", "POST /api/connections/save", api.Services, s.handle(s.save),
			"Test and save a connection, with values of up to 2,048 bytes.", &state.PutConnection{}).Needs("name"),
		api.Op("connections.disconnect", "POST /api/connections/disconnect", api.Services, s.handle(s.disconnect), "Remove a connection.", &state.RemoveConnection{}).Needs("name"),
	}
}

func (s *Service) list(context.Context, struct{}) (listing, error) {
	out := listing{Connections: []form{}}
	if s.node == nil {
		return out, errGPUOnly
	}
	for _, k := range s.registered() {
		f := form{Connection: s.status(k), Help: k.Help, Fields: k.Fields, Values: Values{}, Secrets: []string{}}
		test := s.lastTest(k.Name)
		f.Detail, f.Command = test.Detail, test.Command
		stored, _ := s.stored(k.Name)
		for _, field := range k.Fields {
			switch value := stored[field.Name]; {
			case value == "":
			case field.Secret:
				f.Secrets = append(f.Secrets, field.Name)
			default:
				f.Values[field.Name] = value
			}
		}
		out.Connections = append(out.Connections, f)
	}
	return out, nil
}

// handle serves one action. Every reply passes through here, so that no secret is returned.
func (s *Service) handle(action func(context.Context, *change) (Result, error)) api.Handler {
	return api.Raw[request, reply]("", func(w http.ResponseWriter, r *http.Request) error {
		c, err := s.decode(w, r)
		if err != nil {
			return err
		}
		result, err := action(r.Context(), c)
		if err != nil {
			result.Message = life.Sentence(err)
		}
		scrub := func(text string) string {
			return cluster.Clip(c.kind.scrub(text, c.stored, c.next, result.Values), maxMessage)
		}
		code := cluster.CodeOf(err)
		site.Answer(w, code.Status(), reply{Code: code, Message: scrub(result.Message), Command: scrub(result.Command), Detail: scrub(result.Detail), Warning: result.Warning})
		return nil
	})
}

func (s *Service) decode(w http.ResponseWriter, r *http.Request) (*change, error) {
	n := s.node
	if n == nil {
		return nil, errGPUOnly
	}
	var in request
	if site.Decode(w, r, &in) != nil { // Its error may quote the body.
		return nil, cluster.Errorf(cluster.Invalid, "The request is too large, or is not a JSON object with a name and text values.")
	}
	for _, k := range s.registered() {
		if k.Name == in.Name {
			stored, _ := s.stored(k.Name)
			return &change{node: n, kind: k, entered: in.Values, stored: stored, stopOnWarning: in.StopOnWarning}, nil
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "This server has no connection with that name. Reload the page.")
}

// resolve sets the values to test: those that were entered, or else the saved ones.
func (s *Service) resolve(c *change) (err error) {
	if c.entered != nil {
		c.next, err = c.kind.resolve(c.entered, c.stored)
	} else if v, ok := s.Values(c.kind.Name); ok {
		c.next = v
	} else {
		err = cluster.Errorf(cluster.Conflict, "%s", cmp.Or(s.status(c.kind).Problem, "There is nothing to test yet. Enter the details first."))
	}
	return err
}

func (s *Service) test(ctx context.Context, c *change) (Result, error) {
	if err := s.resolve(c); err != nil {
		return Result{}, err
	}
	if maps.Equal(c.next, c.stored) && s.status(c.kind).Connected {
		return s.testSaved(ctx, c.node, c.kind, c.kind.Test)
	}
	return runTest(ctx, c.kind.Test, c.next)
}

type testFunc func(context.Context, Values) (Result, error)

func runTest(ctx context.Context, test testFunc, v Values) (Result, error) {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	result, err := test(ctx, maps.Clone(v))
	switch {
	case err == nil:
		result.Message = cmp.Or(result.Message, "The connection works.")
		return result, nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		result.Detail = cmp.Or(result.Detail, life.Sentence(err))
		return result, cluster.Errorf(cluster.Invalid, "The service didn't respond within %.0f seconds.", testTimeout.Seconds())
	}
	// Another code would describe the outside service. Unauthorized would sign the instructor out.
	return result, cluster.Errorf(cluster.Invalid, "%s", life.Sentence(err))
}

func (s *Service) save(ctx context.Context, c *change) (Result, error) {
	if err := c.node.Core.Machine.Agreed(ctx, state.KindPutConnection); err != nil {
		return Result{}, err
	}
	if err := s.resolve(c); err != nil {
		return Result{}, err
	}
	result, err := runTest(ctx, c.kind.Test, c.next)
	if err != nil {
		return result, err
	}
	maps.Copy(c.next, result.Values)
	if err := c.allow(ctx); err != nil {
		result.Warning = false
		return result, err
	}
	if result.Warning && c.stopOnWarning {
		return result, cluster.Errorf(cluster.Conflict, "%s", result.Message)
	}
	return result, s.put(ctx, c.node, c.kind, c.next, state.ConnectionTest{At: time.Now().UnixMilli()})
}

func (s *Service) put(ctx context.Context, n *node.Node, k *Kind, v Values, test state.ConnectionTest) error {
	row, err := s.keys.seal(k, v)
	if err == nil && row.KeyID != "" {
		err = s.replicateKeys(ctx, n)
	}
	if err != nil {
		return err
	}
	row.Test = test
	return cluster.Commit(ctx, n.Core.Propose, &state.PutConnection{Connection: row})
}

func (s *Service) disconnect(ctx context.Context, c *change) (Result, error) {
	if err := c.allow(ctx); err != nil {
		return Result{}, err
	}
	return Result{Message: "Disconnected."}, cluster.Commit(ctx, c.node.Core.Propose, &state.RemoveConnection{Name: c.kind.Name})
}

func (c *change) allow(ctx context.Context) error {
	if c.kind.Allow == nil {
		return nil
	}
	return c.kind.Allow(ctx, maps.Clone(c.stored), maps.Clone(c.next))
}
