package installer

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/agent/internal/systemd"
)

const secretsHeader = "# ComfyuME's secrets, one KEY=value per line. Run the install command again after editing this file.\n"

// secrets is the service's environment file. Editing it leaves all other lines as they are.
type secrets struct {
	text    string
	values  map[string]string
	byAgent bool // the agent reads it with --env-file, whose quoting differs from systemd's
}

func readSecrets(path string, byAgent bool) (*secrets, error) {
	s := &secrets{text: secretsHeader, values: map[string]string{}, byAgent: byAgent}
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	s.text = string(raw)
	if byAgent {
		s.values, err = config.ReadEnv(path)
		return s, err
	}
	for _, v := range systemd.Variables(s.text) {
		s.values[v.Key] = v.Value
	}
	return s, nil
}

// has reports whether a key, or the file that holds its value, is set.
func (s *secrets) has(key string) bool { return s.values[key]+s.values[key+config.FileSuffix] != "" }

func (s *secrets) remove(key string) {
	for _, v := range slices.Backward(systemd.Variables(s.text)) {
		if v.Key == key || v.Key == key+config.FileSuffix {
			s.text = s.text[:v.Start] + s.text[v.End:]
		}
	}
	delete(s.values, key)
	delete(s.values, key+config.FileSuffix)
}

func (s *secrets) set(key, value string) error {
	if s.values[key] == value {
		return nil
	}
	if strings.ContainsAny(value, "\r\n\x00") || s.byAgent && strings.HasSuffix(value, `\`) {
		return refuse("%s can't be saved, because it contains a line break or ends with a backslash", key)
	}
	quoted := systemd.QuoteValue(value)
	if s.byAgent {
		quoted = envfile.Quoted(value)
	}
	s.remove(key)
	if s.text != "" && !strings.HasSuffix(s.text, "\n") {
		s.text += "\n"
	}
	s.text += key + "=" + quoted + "\n"
	s.values[key] = value
	return nil
}

func (s *secrets) environ() (out []string) {
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		out = append(out, key+"="+s.values[key])
	}
	return out
}
