// Package json has the commands JSON.*, with the replies of RedisJSON. Package document has the values and the paths.
//
// The syntax of a path decides the shape of a reply. With a JSONPath, a command replies an array with a result for each
// selected node, and null for a node of the wrong type. With a legacy path it replies one result, or an error. A read
// then looks at the first node. A write changes all nodes of the right type, and replies for the last one.
package json
