package reference

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/invopop/jsonschema"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	jsonMedia = "application/json"

	apiDescription = "The routes of the dashboard and the command line. Times are milliseconds since 1970, and prices are millionths of their currency. " +
		"A later release may add fields. x-callers says who may call an operation, and x-activity-log has the entries that it can leave. " +
		"A verb ignores the fields that it doesn't read, unless that would change who or what it affects."
)

type object = map[string]any

var callerNames = map[api.Callers][]string{
	api.NodeToken:   {"node token"},
	api.Instructors: {"node token", "instructor"},
	api.Assistants:  {"node token", "instructor", "assistant"},
	api.Anyone:      {"playback ticket"},
}

// API returns the files that are generated from the table of operations, by their paths in the
// repository at root.
func API(root string, table api.Table) (map[string]string, error) {
	s := &schemas{root: root, named: map[string]*jsonschema.Schema{}, types: map[string]reflect.Type{}, comments: map[string]map[string]string{}}
	routes := map[string]api.Table{}
	for _, op := range table {
		routes[op.Route] = append(routes[op.Route], op)
	}
	description, err := json.MarshalIndent(s.document(routes), "", " ")
	return map[string]string{
		"deploy/guide/reference/openapi.json": string(description) + "\n",
		"ui/api.d.ts":                         s.declarations(table, routes),
		"ui/assets/js/permissions.js":         permissions(table),
	}, cmp.Or(err, s.err)
}

func (s *schemas) document(routes map[string]api.Table) object {
	paths := map[string]object{}
	for route, ops := range routes {
		method, path, _ := strings.Cut(route, " ")
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(method)] = s.operation(method, path, ops)
	}
	failure := &jsonschema.Schema{AnyOf: []*jsonschema.Schema{s.of(reflect.TypeFor[cluster.Error]()), {Type: "object", Required: []string{"error"}}}}
	return object{
		"openapi": "3.1.0",
		"info":    object{"title": "ComfyuME admin API", "version": "1", "description": apiDescription},
		"servers": []object{nodeSite, {
			"url": "https://{domain}/admin", "description": "Gateway", "variables": object{"domain": object{"default": "workshop.example.com"}},
		}},
		"security": []object{{"nodeToken": []string{}}, {"password": []string{}}},
		"paths":    paths,
		"components": object{
			"schemas": s.named,
			"securitySchemes": object{
				"nodeToken": object{"type": "http", "scheme": "bearer", "description": "At the node site: the file token in the state folder."},
				"password":  object{"type": "http", "scheme": "basic", "description": "At the gateway: the instructor's or an assistant's."},
			},
			"responses": object{"Error": object{
				"description": "A refusal. A workflow that is rejected, and some refusals at the gateway, are in ComfyUI's format.",
				"content":     object{jsonMedia: object{"schema": failure}, "text/plain": object{}},
			}},
		},
	}
}

var nodeSite = object{"url": "http://127.0.0.1:7180", "description": "Node site"}

// operation describes a route. If it has verbs, each is one alternative of the body or parameter.
func (s *schemas) operation(method, path string, ops api.Table) object {
	op := ops[0]
	content := object{op.Media: object{}}
	if op.Media == "" {
		content = object{jsonMedia: object{"schema": s.reply(op)}}
	} else if op.Media != "text/event-stream" { // Client generators only know this type of file.
		content["application/octet-stream"] = object{"schema": object{"type": "string", "format": "binary"}}
	}
	out := object{"responses": object{
		"2XX":     object{"description": "Success", "content": content},
		"default": object{"$ref": "#/components/responses/Error"},
	}}
	if op.VerbField == "" {
		out["operationId"], out["summary"] = op.Name, op.Summary
		annotate(out, op)
	} else {
		out["operationId"] = strings.ToLower(method) + strings.ReplaceAll(path, "/", "-")
		out["summary"] = "Run the operation that " + op.VerbField + " selects."
	}
	switch op.Who.Callers {
	case api.NodeToken:
		out["servers"], out["security"] = []object{nodeSite}, []object{{"nodeToken": []string{}}}
	case api.Anyone:
		out["security"] = []object{}
	}
	if parameters := s.parameters(ops); len(parameters) > 0 {
		out["parameters"] = parameters
	}
	if media, body := s.body(ops); method == http.MethodPost && media != "" {
		out["requestBody"] = object{"required": true, "content": object{media: object{"schema": body}}}
	}
	return out
}

func (s *schemas) reply(op api.Operation) *jsonschema.Schema {
	if op.Reply.Kind() == reflect.Slice {
		return &jsonschema.Schema{AnyOf: []*jsonschema.Schema{s.of(op.Reply), {Type: "null"}}}
	}
	return s.of(op.Reply)
}

func annotate(o object, op api.Operation) object {
	o["x-callers"] = callerNames[op.Who.Callers]
	var entries []string
	for _, command := range op.Log {
		words := state.AuditWords(command.Kind())
		if acted, ok := command.(*state.Acted); ok { // Unrelated operations share this command.
			words = words[acted.Way:][:1]
		}
		entries = append(entries, words...)
	}
	if len(entries) > 0 {
		o["x-activity-log"] = entries
	}
	return o
}

func variant(schema *jsonschema.Schema, op api.Operation) *jsonschema.Schema {
	schema.Title, schema.Description, schema.Extras = op.Name, op.Summary, annotate(object{}, op)
	return schema
}

func (s *schemas) parameters(ops api.Table) (out []object) {
	request := ops[0].Request
	for _, f := range reflect.VisibleFields(request) {
		for _, place := range []string{"path", "query"} {
			name := f.Tag.Get(place)
			if name == "" {
				continue
			}
			schema, owner := s.request(f.Type), request
			if len(f.Index) > 1 {
				owner = request.FieldByIndex(f.Index[:len(f.Index)-1]).Type
			}
			schema.Description = s.comment(owner, f.Name)
			if name == ops[0].VerbField {
				for _, op := range ops {
					schema.OneOf = append(schema.OneOf, variant(&jsonschema.Schema{Const: op.Verb}, op))
				}
			}
			out = append(out, object{"name": name, "in": place, "required": place == "path" || name == ops[0].VerbField || slices.Contains(ops[0].Required, name), "schema": schema})
		}
	}
	return out
}

// body returns an empty media type for a route without a body.
func (s *schemas) body(ops api.Table) (media string, _ *jsonschema.Schema) {
	fields := reflect.VisibleFields(ops[0].Request)
	if i := slices.IndexFunc(fields, func(f reflect.StructField) bool { return f.Tag.Get("body") != "" }); i >= 0 {
		if media = fields[i].Tag.Get("body"); media == jsonMedia {
			return media, &jsonschema.Schema{Type: "object"}
		}
		return media, &jsonschema.Schema{Type: "string", Format: "binary"}
	}
	if !api.HasJSONBody(ops[0].Request) {
		return "", nil
	}
	all := &jsonschema.Schema{}
	for _, op := range ops {
		schema := s.request(op.Request)
		schema.Required = op.Required
		if fields := schema.Properties.Value("fields"); op.FormFields != nil {
			fields.Properties = jsonschema.NewProperties()
			for _, name := range slices.Sorted(maps.Keys(op.FormFields)) {
				fields.Properties.Set(name, &jsonschema.Schema{Type: "string", Description: op.FormFields[name]})
			}
		}
		if op.VerbField == "" {
			return jsonMedia, schema
		}
		schema.Properties.Set(op.VerbField, &jsonschema.Schema{Type: "string", Enum: []any{op.Verb}})
		if op.Verb != "" {
			schema.Required = append([]string{op.VerbField}, op.Required...)
		}
		all.OneOf = append(all.OneOf, variant(schema, op))
	}
	return jsonMedia, all
}
