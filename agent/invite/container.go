package invite

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
)

// commentLine matches a whole-line comment of the setup script. Settings never span lines, so it
// cannot match one of them.
var commentLine = regexp.MustCompile(`(?m)^ *# .*\n`)

// containerCommand packs the setup script into one line. It is compressed because Vast limits a
// start command to 4,048 characters.
func containerCommand(script string) (string, error) {
	packed, err := pack(script)
	return fmt.Sprintf(`bash -c 'umask 077; echo %s | base64 -d | gzip -d >/root/first-boot && exec bash /root/first-boot'`, packed), err
}

// pack returns a script as gzip in base64, which has no quotes or dollar signs for a platform to interpret.
func pack(script string) (string, error) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write(commentLine.ReplaceAll([]byte(script), nil))
	if err = errors.Join(err, w.Close()); err != nil {
		return "", fmt.Errorf("compress the setup script: %w", err)
	}
	return base64.StdEncoding.EncodeToString(packed.Bytes()), nil
}
