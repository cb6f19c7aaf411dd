// Runs the scenarios of all *.test.js files, or of those named, in one process so that they share a cluster.
import fs from 'node:fs';

const named = process.argv.slice(2).map((name) => (name.endsWith('.js') ? name : `${name}.test.js`));
const files = named.length ? named : fs.readdirSync(import.meta.dirname).filter((name) => name.endsWith('.test.js'));

// Imported as one module, so that all tests are registered before the first can finish.
await import(`data:text/javascript,${encodeURIComponent(files.map((name) => `import '${new URL(name, import.meta.url)}';`).join(''))}`);
