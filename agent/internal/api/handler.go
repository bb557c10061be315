package api

import (
	"context"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// Handler serves an operation, and has the types of its request and reply.
//
// A request is a struct. A field tagged `query:"name"` or `path:"name"` is a parameter, and one tagged
// `body:"media/type"` is the whole body. Fields with a `json` tag are the body's, as is an empty struct.
type Handler struct {
	Request, Reply reflect.Type
	Media          string // of a reply that isn't a Reply in JSON
	VerbField      string // the field of the request that holds Operation.Verb

	serve func(http.ResponseWriter, *http.Request) error
	call  func(ctx context.Context, body any) (any, error)
}

// None is a request without a body or parameters.
type None struct{}

// Workflow is a request whose body is a workflow, as ComfyUI saves it.
type Workflow struct {
	Body io.ReadCloser `body:"application/json"`
}

// Bytes reads the workflow, up to the size limit of a template.
func (in Workflow) Bytes() ([]byte, error) {
	raw, err := io.ReadAll(http.MaxBytesReader(nil, in.Body, classroom.MaxTemplate))
	if err != nil {
		return nil, cluster.Errorf(cluster.TooLarge, "The workflow is incomplete or larger than %d MB.", classroom.MaxTemplate>>20)
	}
	return raw, nil
}

// Reader reads a request.
type Reader[In any] func(http.ResponseWriter, *http.Request) (In, error)

// JSON serves a function whose result is the reply. Its request is read by Read.
func JSON[In, Out any](run func(context.Context, In) (Out, error)) Handler {
	return Decoded(Read[In], run)
}

// Get is JSON for a function that takes no request.
func Get[Out any](run func(context.Context) (Out, error)) Handler {
	return JSON(func(ctx context.Context, _ None) (Out, error) { return run(ctx) })
}

// Do is JSON for a function without a result. The reply is an empty object.
func Do[In any](run func(context.Context, In) error) Handler {
	return JSON(func(ctx context.Context, in In) (struct{}, error) { return struct{}{}, run(ctx, in) })
}

// Decoded is JSON for a request that has its own limits or format.
func Decoded[In, Out any](read Reader[In], run func(context.Context, In) (Out, error)) Handler {
	return Raw[In, Out]("", func(w http.ResponseWriter, r *http.Request) error {
		in, err := read(w, r)
		if err != nil {
			return err
		}
		out, err := run(r.Context(), in)
		if err == nil {
			site.Answer(w, http.StatusOK, out)
		}
		return err
	})
}

// Raw serves a function that reads its own request and writes its own reply, or returns an error
// before it has written anything. In and Out only describe them. media is "" for JSON.
func Raw[In, Out any](media string, serve func(http.ResponseWriter, *http.Request) error) Handler {
	return Handler{Request: reflect.TypeFor[In](), Reply: reflect.TypeFor[Out](), Media: media, serve: serve}
}

// Read reads a request's parameters and body. A JSON body is small and has no unknown fields. A number
// that can't be read is 0, and only "true" is true.
func Read[In any](w http.ResponseWriter, r *http.Request) (in In, err error) {
	v := reflect.ValueOf(&in).Elem()
	if r.Method == http.MethodPost && HasJSONBody(v.Type()) {
		err = site.Decode(w, r, &in)
	}
	for _, f := range reflect.VisibleFields(v.Type()) {
		if name := f.Tag.Get("query"); name != "" {
			setParameter(v.FieldByIndex(f.Index), r.URL.Query().Get(name))
		} else if name := f.Tag.Get("path"); name != "" {
			setParameter(v.FieldByIndex(f.Index), r.PathValue(name))
		} else if f.Tag.Get("body") != "" {
			v.FieldByIndex(f.Index).Set(reflect.ValueOf(r.Body))
		}
	}
	return in, err
}

func setParameter(field reflect.Value, text string) {
	switch {
	case field.Kind() == reflect.Bool:
		field.SetBool(text == "true")
	case field.CanInt():
		n, _ := strconv.ParseInt(text, 10, 64)
		field.SetInt(n)
	default:
		field.SetString(text)
	}
}

// HasJSONBody reports whether a POST request of this type has a JSON object as its body.
func HasJSONBody(request reflect.Type) bool {
	inBody := func(f reflect.StructField) bool { return JSONName(f) != "" && JSONName(f) != "-" }
	return request == reflect.TypeFor[struct{}]() || slices.ContainsFunc(reflect.VisibleFields(request), inBody)
}

// JSONName returns the name in a field's json tag.
func JSONName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}
