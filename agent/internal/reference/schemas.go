package reference

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/invopop/jsonschema"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster/operations"
)

const (
	module       = "github.com/ahelme/comfyume/"
	schemaPrefix = "#/components/schemas/"
)

// schemas makes JSON schemas of Go types, with their fields' comments as descriptions.
type schemas struct {
	root     string // of the repository
	named    map[string]*jsonschema.Schema
	types    map[string]reflect.Type
	comments map[string]map[string]string // by package, then by Type.Field
	err      error
}

// of returns a reference for a named struct, and otherwise the schema itself.
func (s *schemas) of(t reflect.Type) *jsonschema.Schema {
	if t.Kind() == reflect.Pointer {
		return s.of(t.Elem())
	}
	if id := s.reference(t); id != "" {
		return &jsonschema.Schema{Ref: string(id)}
	}
	return s.inline(t)
}

// inline returns the schema of a reply, which refers to the named structs in it.
func (s *schemas) inline(t reflect.Type) *jsonschema.Schema { return s.build(t, false) }

// request returns a schema that has no references and requires no field, since a missing one is zero.
func (s *schemas) request(t reflect.Type) *jsonschema.Schema { return s.build(t, true) }

func (s *schemas) build(t reflect.Type, request bool) *jsonschema.Schema {
	r := jsonschema.Reflector{
		Anonymous: true, DoNotReference: true, AllowAdditionalProperties: true, // A later release may add fields.
		RequiredFromJSONSchemaTags: request, LookupComment: s.comment,
		Lookup: func(member reflect.Type) jsonschema.ID {
			if request {
				return ""
			}
			return s.reference(member)
		},
		Mapper: func(t reflect.Type) *jsonschema.Schema {
			if t == reflect.TypeFor[operations.Sources]() { // a string that is encoded as a list
				return s.inline(reflect.TypeFor[[]operations.GitSource]())
			}
			if t.Kind() == reflect.Interface || t == reflect.TypeFor[json.RawMessage]() {
				return &jsonschema.Schema{Comments: "any JSON value"} // An empty schema is written as true, which client generators reject.
			}
			return nil
		},
	}
	schema := r.ReflectFromType(t)
	schema.ID, schema.Version = "", ""
	allowNulls(schema, t)
	return schema
}

// reference defines a named struct on first use.
func (s *schemas) reference(t reflect.Type) jsonschema.ID {
	if t.Kind() != reflect.Struct || t.Name() == "" || t == reflect.TypeFor[time.Time]() {
		return ""
	}
	name := schemaName(t)
	switch s.types[name] {
	case t:
	case nil:
		s.types[name] = t
		s.named[name] = s.inline(t)
	default:
		s.err = fmt.Errorf("%v and %v would both have the schema name %s", t, s.types[name], name)
	}
	return jsonschema.ID(schemaPrefix + name)
}

// schemaName has the type's package as a prefix, unless that is status.
func schemaName(t reflect.Type) (name string) {
	for _, word := range []string{path.Base(t.PkgPath()), t.Name()} {
		if word != "status" && word != "" {
			name += strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return name
}

// allowNulls accounts for encoding/json, which writes a nil pointer, slice or map as null.
func allowNulls(s *jsonschema.Schema, t reflect.Type) {
	member := func(s *jsonschema.Schema, t reflect.Type, omitted bool) {
		allowNulls(s, t)
		nilable := slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, t.Kind()) || s.Type == "array"
		if nilable && !omitted && s.AnyOf == nil && (s.Type != "" || s.Ref != "") {
			value := *s
			value.Description = ""
			*s = jsonschema.Schema{Description: s.Description, AnyOf: []*jsonschema.Schema{&value, {Type: "null"}}}
		}
	}
	switch {
	case t.Kind() == reflect.Pointer:
		allowNulls(s, t.Elem())
	case t.Kind() == reflect.Slice && s.Items != nil:
		member(s.Items, t.Elem(), false)
	case t.Kind() == reflect.Map && s.AdditionalProperties != nil:
		member(s.AdditionalProperties, t.Elem(), false)
	case t.Kind() == reflect.Struct && s.Properties != nil:
		for _, f := range reflect.VisibleFields(t) {
			if property, ok := s.Properties.Get(api.JSONName(f)); ok {
				member(property, f.Type, !slices.Contains(s.Required, api.JSONName(f)))
			}
		}
	}
}

// comment returns a field's comment. The library only reads those of exported types.
func (s *schemas) comment(t reflect.Type, field string) string {
	dir, ours := strings.CutPrefix(t.PkgPath(), module)
	if !ours {
		return ""
	}
	if s.comments[dir] == nil {
		s.comments[dir] = map[string]string{}
		files, _ := filepath.Glob(filepath.Join(s.root, dir, "*.go")) // The pattern is valid.
		for _, name := range files {
			if err := readComments(name, s.comments[dir]); err != nil {
				s.err = err
			}
		}
	}
	return s.comments[dir][t.Name()+"."+field]
}

func readComments(name string, into map[string]string) error {
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.TypeSpec); ok {
			if s, ok := spec.Type.(*ast.StructType); ok {
				for _, f := range s.Fields.List {
					for _, field := range f.Names {
						into[spec.Name.Name+"."+field.Name] = strings.Join(strings.Fields(f.Doc.Text()+f.Comment.Text()), " ")
					}
				}
			}
		}
	}
	return nil
}
