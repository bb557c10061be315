package inventory

import (
	"bytes"
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// privateModels are the parts of private models' paths that a node may show on their own.
type privateModels struct {
	rooms   map[string]bool     // the owners' folders, whose names contain a secret and a username
	folders map[string][]string // by a placeholder's file name, with and without its extension
}

// roomName matches an owner's folder: 24 hexadecimal digits, then the username.
var roomName = regexp.MustCompile(`[0-9a-f]{24}-`)

func privateModelsOf(models map[string][]string) privateModels {
	out := privateModels{map[string]bool{}, map[string][]string{}}
	for _, names := range models {
		for _, name := range names {
			folder, file := path.Split(workflow.SlashedName(name))
			if !private.Named(folder) {
				continue
			}
			if room := roomName.FindString(folder); room != "" {
				out.rooms[room] = true
			}
			if private.Named(file) {
				for _, short := range []string{file, strings.TrimSuffix(file, path.Ext(file))} {
					out.folders[short] = append(out.folders[short], folder)
				}
			}
		}
	}
	return out
}

// bareFolder is the one private name that a list keeps. See Capabilities.Sift.
const bareFolder = `"` + private.Folder + `"`

// redactClasses removes private names from every part of every class. It leaves out, and returns the names
// of, the classes that still have one or that mention an owner's folder.
func redactClasses(info *workflow.ObjectInfo, rooms map[string]bool) (_ *workflow.ObjectInfo, withheld []string) {
	var kept []*workflow.Class
	changed := false
	for _, name := range info.Names() {
		class, _ := info.Class(name)
		raw := redact(class.Raw, 0)
		mentionsRoom := len(rooms) > 0 && slices.ContainsFunc(roomName.FindAll(raw, -1), func(room []byte) bool { return rooms[string(room)] })
		redacted := !bytes.Equal(raw, class.Raw)
		switch {
		case mentionsRoom, private.Named(name), isPrivate(raw):
			withheld, changed = append(withheld, private.Hide(name)), true
		case redacted:
			kept, changed = append(kept, workflow.ParseClass(name, raw)), true
		default:
			kept = append(kept, class)
		}
	}
	if !changed {
		return info, nil
	}
	return workflow.NewObjectInfo(kept...), withheld
}

// isPrivate reports whether a JSON value contains a private name.
func isPrivate(raw json.RawMessage) bool {
	return private.Named(strings.ReplaceAll(string(raw), bareFolder, `""`))
}

// redact removes private names from a JSON value of any shape. Members with a private key, private defaults
// and private entries of lists are deleted, and other private strings are emptied.
func redact(raw json.RawMessage, depth int) json.RawMessage {
	if depth > maxNested || !private.Named(string(raw)) {
		return raw
	}
	if fields, err := rawjson.ParseObject(raw); err == nil {
		fields = slices.DeleteFunc(fields, func(f rawjson.Field) bool {
			return private.Named(f.Key) || f.Key == "default" && isPrivateText(f.Value)
		})
		for i := range fields {
			fields[i].Value = redact(fields[i].Value, depth+1)
		}
		return fields.Bytes()
	}
	items, err := rawjson.ParseArray(raw)
	if err != nil {
		return rawjson.Quote("")
	}
	// In [type, settings], the settings are not an entry of a list.
	isInput := len(items) == 2 && rawjson.Begins(items[0]) != '{' && rawjson.Begins(items[1]) == '{'
	var kept []json.RawMessage
	for _, item := range items {
		switch {
		case string(item) == bareFolder:
			kept = append(kept, item)
		case isPrivateText(item), !isInput && describesPrivateFile(item):
		default:
			kept = append(kept, redact(item, depth+1))
		}
	}
	return rawjson.List(kept)
}

func isPrivateText(raw json.RawMessage) bool {
	return rawjson.Begins(raw) == '"' && private.Named(string(raw))
}

// describesPrivateFile recognises an entry such as {"content": name, "image": preview}.
func describesPrivateFile(item json.RawMessage) bool {
	fields, _ := rawjson.ParseObject(item) // anything else has no fields
	return slices.ContainsFunc(fields, func(f rawjson.Field) bool { return isPrivateText(f.Value) })
}
