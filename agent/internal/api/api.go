// Package api is the table of admin operations. Each feature declares its own, and the table routes
// requests, decides who may make them, and is the source of the OpenAPI file and the dashboard's types.
package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/ui"
)

// Operation is one thing that an administrator can read or do.
type Operation struct {
	Name    string // such as "queue.pause"
	Route   string // such as "POST /api/do"
	Verb    string // selects it among the operations of a route made by Verbs
	Who     Access
	Summary string
	// Log holds the commands that record it in the activity log. Package state words their entries.
	Log        []cluster.Command
	Required   []string          // see Needs
	FormFields map[string]string // describes the keys of a form's "fields"
	Handler
}

// Op declares an operation. Its address is a route, or a verb if the operation is passed to Verbs.
func Op(name, address string, who Access, h Handler, summary string, log ...cluster.Command) Operation {
	return Operation{Name: name, Route: address, Who: who, Summary: summary, Log: log, Handler: h}
}

// Needs documents the fields and query parameters without which the handler always refuses a request.
func (op Operation) Needs(names ...string) Operation {
	op.Required = names
	return op
}

// Access says who may call an operation, and on which listeners. Each listener signs its callers in
// first, and none admits a participant. The zero value refuses assistants.
type Access struct {
	Callers Callers
	refusal string // completes "Assistants can't"
}

// Callers is a group of callers. Each group includes those before it.
type Callers int

// The groups.
const (
	NodeToken   Callers = iota // whoever has the node's token, and only on the node site
	Instructors                // also the instructor, at the gateway or on the tailnet
	Assistants
	Anyone // the handler checks a credential of its own
)

// The values of Access, apart from those of Instructor.
var (
	SiteOnly = Access{Callers: NodeToken}
	Staff    = Access{Callers: Assistants}
	Ticket   = Access{Callers: Anyone}
)

// Instructor refuses assistants. what completes "Assistants can't".
func Instructor(what string) Access { return Access{Instructors, what} }

// What assistants can't do, for the operations of more than one package.
var (
	Accounts  = Instructor("add, rename, block, sign out or remove people")
	Passes    = Instructor("create sign-in cards, sign-in links or API tokens") // their holder can delete the participant's work
	Limits    = Instructor("change limits")
	Settings  = Instructor("view or change the workshop settings")
	Machines  = Instructor("manage machines or GPUs") // a GPU that is out of service may be replaced by a rented one
	Software  = Instructor("manage models or node packs")
	Spending  = Instructor("manage the timetable, costs, renting, rehearsals or software")
	Overnight = Instructor("schedule or stop overnight renders")
	Templates = Instructor("manage templates")
	Services  = Instructor("view or change connections")
)

// Check refuses the caller of ctx if they are an assistant and this is not for assistants. A handler
// calls it when only some of its requests are for the instructor.
func (a Access) Check(ctx context.Context) error {
	switch {
	case a.Callers >= Assistants || !signin.Asker(ctx).Assistant:
		return nil
	case a.refusal == "":
		a.refusal = "do this"
	}
	return cluster.Errorf(cluster.Forbidden, "Assistants can't %s. Ask the instructor.", a.refusal)
}

// Table is a list of operations.
type Table []Operation

// Room returns the routes that the dashboard has on every listener.
func (t Table) Room() ui.Room {
	return t.routes(func(op Operation) bool { return op.Who.Callers != NodeToken })
}

// SiteRoutes returns the routes that only the node site has.
func (t Table) SiteRoutes() ui.Room {
	return t.routes(func(op Operation) bool { return op.Who.Callers == NodeToken })
}

func (t Table) routes(include func(Operation) bool) ui.Room {
	routes := ui.Room{}
	for _, op := range t {
		// A route with verbs admits assistants if any of its verbs does. Verbs then checks the verb.
		if include(op) && (routes[op.Route] == nil || op.Who.Callers >= Assistants) {
			routes[op.Route] = op.ServeHTTP
		}
	}
	return routes
}

func (op Operation) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if signin.Asker(r.Context()).Assistant {
		r = ui.AsAssistant(r)
	}
	err := op.Who.Check(r.Context())
	if err == nil {
		err = op.serve(w, r)
	}
	if err != nil {
		site.Refuse(w, err)
	}
}

// Requiring returns the operations with a check that runs before each request is read.
func (t Table) Requiring(check func(context.Context) error) Table {
	out := slices.Clone(t)
	for i, op := range t {
		out[i].serve = func(w http.ResponseWriter, r *http.Request) error {
			if err := check(r.Context()); err != nil {
				return err
			}
			return op.serve(w, r)
		}
	}
	return out
}
