package carry

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// maxValue is the length of the longest string that can name a file.
const maxValue = 1500

// maxLiteral is the length of such a string in JSON, if every byte is written as \u0000.
const maxLiteral = 6*maxValue + len(`""`)

// errNotJSON reports a document whose brackets or quotes do not match. Nothing else is validated.
var errNotJSON = errors.New("the document is not JSON")

// copyStrings copies a JSON document in constant memory. It calls replace for each string value
// of up to maxValue bytes, and writes the result instead if that is not empty. Keys and all other
// bytes are kept. The argument of replace is only valid during the call.
func copyStrings(to io.Writer, from io.Reader, replace func(value []byte) string) error {
	s := stringCopier{in: bufio.NewReaderSize(from, 16<<10), out: bufio.NewWriterSize(to, 16<<10), replace: replace}
	for {
		between, err := s.in.ReadSlice('"')
		if err == nil {
			between = between[:len(between)-1]
		}
		if !s.track(between) {
			return errNotJSON
		}
		if _, err := s.out.Write(between); err != nil {
			return err
		}
		switch {
		case err == nil:
			if err := s.copyString(); err != nil {
				return err
			}
		case errors.Is(err, io.EOF) && len(s.open) > 0:
			return errNotJSON
		case errors.Is(err, io.EOF):
			return s.out.Flush()
		case !errors.Is(err, bufio.ErrBufferFull):
			return err
		}
	}
}

type stringCopier struct {
	in      *bufio.Reader
	out     *bufio.Writer
	replace func([]byte) string

	open    []byte // the brackets that enclose the current position
	atKey   bool   // the next string is an object's key
	literal []byte // the current string, with its quotes
}

// track follows the structure between two strings, and reports whether it is plausible.
func (s *stringCopier) track(between []byte) bool {
	for _, c := range between {
		switch c {
		case '{', '[':
			if len(s.open) == rawjson.MaxDepth {
				return false
			}
			s.open, s.atKey = append(s.open, c), c == '{'
		case '}', ']':
			if len(s.open) == 0 || (s.open[len(s.open)-1] == '{') != (c == '}') {
				return false
			}
			s.open = s.open[:len(s.open)-1]
		case ',':
			s.atKey = len(s.open) > 0 && s.open[len(s.open)-1] == '{'
		case ':':
			s.atKey = false
		}
	}
	return true
}

// copyString copies a string whose opening quote has been read.
func (s *stringCopier) copyString() error {
	if len(s.open) == 0 {
		return errNotJSON
	}
	s.literal = append(s.literal[:0], '"')
	tooLong := false
	backslashes := 0 // at the end of what has been read
	for {
		part, err := s.in.ReadSlice('"')
		if errors.Is(err, io.EOF) {
			return errNotJSON
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return err
		}
		s.literal = append(s.literal, part...)
		tooLong = tooLong || len(s.literal) > maxLiteral
		if err == nil {
			part = part[:len(part)-1]
		}
		rest := bytes.TrimRight(part, `\`)
		if len(rest) > 0 {
			backslashes = 0
		}
		backslashes += len(part) - len(rest)
		if err == nil && backslashes%2 == 0 {
			break
		}
		if err == nil { // an escaped quote
			backslashes = 0
		}
		if tooLong {
			if _, err := s.out.Write(s.literal); err != nil {
				return err
			}
			s.literal = s.literal[:0]
		}
	}
	result := s.literal
	if !s.atKey && !tooLong {
		if now := s.replacement(); now != "" {
			result = rawjson.Quote(now)
		}
	}
	_, err := s.out.Write(result)
	return err
}

func (s *stringCopier) replacement() string {
	value := s.literal[1 : len(s.literal)-1]
	if bytes.IndexByte(value, '\\') >= 0 {
		var decoded string
		if json.Unmarshal(s.literal, &decoded) != nil {
			return ""
		}
		value = []byte(decoded)
	}
	if len(value) > maxValue {
		return ""
	}
	return s.replace(value)
}

// maxRejected bounds the strings that distinctStrings remembers to avoid asking about them again.
const maxRejected = 512

// distinctStrings returns the string values of a document that keep accepts, or none if the
// document is not JSON.
func distinctStrings(from io.Reader, keep func(string) bool) ([]string, error) {
	var out []string
	kept, rejected := map[string]bool{}, map[string]bool{}
	err := copyStrings(io.Discard, from, func(value []byte) string {
		if kept[string(value)] || rejected[string(value)] {
			return ""
		}
		s := string(value)
		if keep(s) {
			kept[s], out = true, append(out, s)
			return ""
		}
		if len(rejected) == maxRejected {
			clear(rejected)
		}
		rejected[s] = true
		return ""
	})
	if errors.Is(err, errNotJSON) {
		return nil, nil
	}
	return out, err
}
