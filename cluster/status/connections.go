package status

// Connection is the state of one outside service on the Connections page. It contains no values.
type Connection struct {
	Name      string `json:"name"`
	Title     string `json:"title"`
	Connected bool   `json:"connected"`          // it was saved on the page, and this server can read it
	Override  string `json:"override,omitempty"` // the flag or environment key that takes precedence on this server
	Problem   string `json:"problem,omitempty"`  // why the saved connection can't be used
}
