package api

import (
	"context"
	"reflect"
	"slices"
)

// Verbs puts operations at one route, where the field of the request with that JSON name selects one.
// They share a released request type, Body. run gets it once the caller may use its verb, and passes
// it to Call on the machine that does the work, or refuses a verb that doesn't exist.
func Verbs[Body, Out any](route, field string, read Reader[Body], run func(context.Context, Body) (Out, error), verbs Table) Table {
	shared := Decoded(read, func(ctx context.Context, body Body) (out Out, _ error) {
		op, _ := verbs.Find(fieldNamed(reflect.ValueOf(body), field).String())
		if err := op.Who.Check(ctx); err != nil {
			return out, err
		}
		return run(ctx, body)
	})
	out := slices.Clone(verbs)
	for i := range out {
		op := &out[i]
		op.Route, op.Verb, op.VerbField, op.Reply, op.serve = route, op.Route, field, shared.Reply, shared.serve
	}
	return out
}

// Find returns the operation that was declared with a verb.
func (t Table) Find(verb string) (Operation, bool) {
	if i := slices.IndexFunc(t, func(op Operation) bool { return op.Route == verb }); i >= 0 {
		return t[i], true
	}
	return Operation{}, false
}

// Verb is the handler of a verb. In has the fields of the shared request that the verb reads.
func Verb[In, Out any](run func(context.Context, In) (Out, error)) Handler {
	return Handler{Request: reflect.TypeFor[In](), call: func(ctx context.Context, body any) (any, error) { return run(ctx, convert[In](body)) }}
}

// Call runs a verb's handler, whose result must be an Out.
func Call[Out any](ctx context.Context, op Operation, body any) (Out, error) {
	out, err := op.call(ctx, body)
	return out.(Out), err
}

// Reads reports whether the operation's request has a field with that JSON name.
func (op Operation) Reads(name string) bool {
	return fieldNamed(reflect.Zero(op.Request), name).IsValid()
}

// convert copies the fields that two structs have under the same JSON name and with the same type.
func convert[To any](from any) (to To) {
	v := reflect.ValueOf(&to).Elem()
	for _, f := range reflect.VisibleFields(v.Type()) {
		if value := fieldNamed(reflect.ValueOf(from), JSONName(f)); value.IsValid() && value.Type() == f.Type {
			v.FieldByIndex(f.Index).Set(value)
		}
	}
	return to
}

func fieldNamed(v reflect.Value, name string) reflect.Value {
	for _, f := range reflect.VisibleFields(v.Type()) {
		if name != "" && JSONName(f) == name {
			return v.FieldByIndex(f.Index)
		}
	}
	return reflect.Value{}
}
