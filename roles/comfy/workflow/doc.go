// Package workflow is a prompt node by node, and the classes of node that a server has.
package workflow
