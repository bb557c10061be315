package operations

import "encoding/json"

// GitSource is another Git repository that a pack needs, at the commit that its approval shows.
type GitSource struct {
	Link   string `json:"link"`
	Commit string `json:"commit"`
	// Requirement is the line of the pack's requirements that leads here; "" for the pack's own submodules.
	Requirement string `json:"requirement,omitempty"`
	// Folder is a submodule's path inside the pack or the requirement; "" for the requirement itself.
	Folder string `json:"folder,omitempty"`
}

// Sources is an encoded list of GitSource, parents before their submodules. It is a string so that a
// Pin stays comparable.
type Sources string

// EncodeSources returns "" for an empty list.
func EncodeSources(list []GitSource) Sources {
	raw, err := json.Marshal(list)
	if err != nil || len(list) == 0 { // Strings always encode.
		return ""
	}
	return Sources(raw)
}

// List decodes the sources. It returns nil if they are malformed.
func (s Sources) List() (list []GitSource) {
	if json.Unmarshal([]byte(s), &list) != nil {
		return nil
	}
	return list
}

// MarshalJSON writes an array.
func (s Sources) MarshalJSON() ([]byte, error) { return json.Marshal(s.List()) }

// UnmarshalJSON reads an array.
func (s *Sources) UnmarshalJSON(raw []byte) error {
	var list []GitSource
	err := json.Unmarshal(raw, &list)
	*s = EncodeSources(list)
	return err
}
