package status

// Connection is the state of one outside service on the Connections page. It contains no values.
type Connection struct {
	Name      string `json:"name"`
	Title     string `json:"title"`
	Connected bool   `json:"connected"`          // it was saved on the page, and this server can read it
	Override  string `json:"override,omitempty"` // the flag or environment key that takes precedence on this server
	Problem   string `json:"problem,omitempty"`  // why the saved connection can't be used

	Tested       int64  `json:"tested,omitempty"`  // when the saved values were last tested
	Failure      string `json:"failure,omitempty"` // why that test failed, in plain words
	FailingSince int64  `json:"failing_since,omitempty"`
	Rejected     bool   `json:"rejected,omitempty"` // the service refused the values, so waiting won't help
}

// BackupChange is what has changed since a successful restore test, so that it no longer counts.
type BackupChange string

// The values of BackupChange.
const (
	KitChanged    BackupChange = "kit"
	TargetChanged BackupChange = "target"
)
