// Package membership brings a core node into the workshop's history and keeps it there: it
// joins what others have or begins a new one, and while this node leads, it sees to it that
// the right nodes vote, that all agree on a level and that the replicas are the same. It
// promises that two nodes which start at once begin one history, not two, and that no table
// is set aside for a mere word.
package membership
