package status

// Frontend describes the ComfyUI interface that participants use.
type Frontend struct {
	Current  FrontendVersion `json:"current,omitzero"`  // unset while no gateway is online
	Wanted   FrontendVersion `json:"wanted,omitzero"`   // a newer one that a GPU's ComfyUI asks for
	Previous FrontendVersion `json:"previous,omitzero"` // to roll back to
	Fixed    bool            `json:"fixed,omitempty"`   // by a gateway's own settings
}

// FrontendVersion is one release of the frontend.
type FrontendVersion struct {
	Version string `json:"version"`
	Caution string `json:"caution,omitempty"` // set if it is untested
}
