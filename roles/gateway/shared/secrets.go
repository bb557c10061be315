package shared

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Comfy's own API keys are never stored, but node packs have fields for other providers' keys. These
// are recognised by the name of the field, or by the provider's format wherever they appear.
var (
	secretName = regexp.MustCompile(`(?i)(api|access|private|licen[cs]e)[ _-]?key|secret|password|credential|authorization|bearer|(api|access|auth)[ _-]?token`)
	// A field such as "key" or "trigger_token" only counts if its value looks like a key too.
	vagueName = regexp.MustCompile(`(?i)(^|[ ._-])(token|key)$`)
	keyLike   = regexp.MustCompile(`^\S{16,}$`)
	// Prefixes that also start file names, as in key_light_reference_01.png, need an unbroken run after them.
	secretText = regexp.MustCompile(`\b(sk-|r8_|xai-|gsk_|gh[pousr]_|AIza)[\w-]{20,}|\b(sk|hf|key)_(live_|test_)?[A-Za-z0-9]{20}[\w-]*|\bcomfyui-[0-9a-f]{32,}|(?i:[?&](token|key|api_?key|access_token)=[^&\s]+|\bBearer [\w.~+/=-]{16,})`)
)

// Bounds of the values of secret fields. Shorter ones are settings.
const (
	minSecretLength = 8
	maxSecrets      = 100
)

// withoutSecrets returns a valid workflow with its API keys removed, and reports whether it or the
// job's prompt had any. graph is that prompt, parsed.
func withoutSecrets(flow, prompt json.RawMessage, graph *workflow.Graph) (clean json.RawMessage, found bool, err error) {
	secrets := map[string]bool{}
	add := func(name, value string) {
		value = strings.TrimSpace(value)
		if len(value) >= minSecretLength && secretName.MatchString(name) || vagueName.MatchString(name) && keyLike.MatchString(value) {
			secrets[value] = true
		}
	}
	namedStrings(flow, add) // covers bypassed nodes, which the prompt lacks
	constant := graph.Constants()
	for _, node := range graph.Nodes {
		for i := range node.Inputs {
			if value, ok := constant(&node.Inputs[i]); ok {
				add(node.Inputs[i].Name, value)
			}
		}
	}
	if len(secrets) > maxSecrets {
		return nil, true, errTooComplex
	}
	var pairs []string
	for _, secret := range slices.SortedFunc(maps.Keys(secrets), func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) }) {
		pairs = append(pairs, secret, "")
	}
	replacer := strings.NewReplacer(pairs...)
	clean, err = rawjson.RewriteStrings(flow, func(value string) (string, error) {
		return secretText.ReplaceAllString(replacer.Replace(value), ""), nil
	})
	found = clean != nil || len(secrets) > 0 || secretText.Match(prompt)
	if clean == nil {
		clean = flow
	}
	return clean, found, err
}

// namedStrings calls visit for each string that is a member of an object, at any depth.
func namedStrings(raw json.RawMessage, visit func(name, value string)) {
	var walk func(name string, value any)
	walk = func(name string, value any) {
		switch value := value.(type) {
		case string:
			visit(name, value)
		case []any:
			for _, element := range value {
				walk("", element)
			}
		case map[string]any:
			for key, member := range value {
				walk(key, member)
			}
		}
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber() // no number is out of range
	var document any
	if decoder.Decode(&document) == nil {
		walk("", document)
	}
}
