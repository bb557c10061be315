package state

import (
	"fmt"
	"reflect"

	"github.com/ahelme/comfyume/cluster"
)

// Envelope is a command as it stands in the log.
type Envelope struct {
	Version uint8        `cbor:"1,keyasint"`
	Kind    cluster.Kind `cbor:"2,keyasint"`
	Body    []byte       `cbor:"3,keyasint"`
	ID      string       `cbor:"4,keyasint,omitempty"` // a repeated id is answered, not applied again
	Actor   string       `cbor:"5,keyasint,omitempty"` // who asked, for the audit
}

const envelopeVersion = 1

// KindNoop is Noop's kind.
const KindNoop cluster.Kind = 1

// Noop changes nothing: committing it proves that committing works.
type Noop struct{}

// Kind of Noop.
func (Noop) Kind() cluster.Kind { return KindNoop }

func (r registry) decode(e Envelope) (cluster.Command, error) {
	row, ok := r[e.Kind]
	if !ok || e.Version != envelopeVersion {
		return nil, fmt.Errorf("command kind %d version %d requires a newer version of ComfyuME", e.Kind, e.Version)
	}
	v := reflect.New(row.typ)
	if err := cluster.Unmarshal(e.Body, v.Interface()); err != nil {
		return nil, fmt.Errorf("could not decode command kind %d: %w", e.Kind, err)
	}
	return v.Interface().(cluster.Command), nil
}

// Encode makes a log command. id may be empty for commands that are harmless
// when repeated; actor names who asked.
func Encode(cmd cluster.Command, id, actor string) ([]byte, error) {
	body, err := cluster.Marshal(cmd)
	if err != nil {
		return nil, fmt.Errorf("could not encode command kind %d: %w", cmd.Kind(), err)
	}
	if err := cluster.CheckText(body); err != nil {
		return nil, err
	}
	return cluster.Marshal(Envelope{Version: envelopeVersion, Kind: cmd.Kind(), Body: body, ID: id, Actor: actor})
}

// answer is what Apply gives for one command, encoded.
type answer struct {
	Err  *cluster.Error `cbor:"1,keyasint,omitempty"`
	Body []byte         `cbor:"2,keyasint,omitempty"`
}

// Decode reads what Encode wrote. A kind that this build does not know is Invalid.
func Decode(raw []byte) (Envelope, cluster.Command, error) {
	var env Envelope
	if err := cluster.Unmarshal(raw, &env); err != nil {
		return env, nil, cluster.Errorf(cluster.Invalid, "malformed command")
	}
	cmd, err := known().decode(env)
	if err != nil {
		return env, nil, cluster.Errorf(cluster.Invalid, "%v", err)
	}
	return env, cmd, nil
}

// EncodeAnswer makes what DecodeAnswer reads of an answer's body.
func EncodeAnswer(body []byte) []byte { return mustMarshal(answer{Body: body}) }

// DecodeAnswer reads Apply's result for one command.
func DecodeAnswer(b []byte) (body []byte, err error) {
	var a answer
	if err := cluster.Unmarshal(b, &a); err != nil {
		return nil, fmt.Errorf("could not decode the response: %w", err)
	}
	if a.Err != nil && a.Err.Message == "" { // of a command that was refused before, see remembered
		a.Err = cluster.Errorf(a.Err.Code, "this request was already rejected, so nothing was changed; check the current status and try again")
	}
	if a.Err != nil {
		return nil, a.Err
	}
	return a.Body, nil
}
