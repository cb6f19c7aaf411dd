// The commands that make a machine a host. Whatever the user has typed stays one argument.

/**
 * @typedef {object} Joining
 * @property {string} token
 * @property {string[]} addresses of the nodes' --fleet ports
 * @property {string} name '' for the machine's own
 * @property {string[]} labels each KEY=VALUE
 * @property {string[]} readable paths
 */

const needsNoQuotes = /^[\w@%+=:,./-]+$/;

/** One word for a POSIX shell. @param {string} word */
const forShell = (word) => (needsNoQuotes.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** One word of a variable that systemd splits. There a backslash escapes within quotes too. @param {string} word */
const forSystemd = (word) => (needsNoQuotes.test(word) ? word : `'${word.replace(/['\\]/g, '\\$&')}'`);

/** A line of a systemd EnvironmentFile. @param {string} name @param {string[]} words */
function setting(name, words) {
  const value = words.map(forSystemd).join(' ');
  return value.includes("'") ? `${name}="${value.replace(/["\\`$]/g, '\\$&')}"` : `${name}=${value}`;
}

/** @param {string} flag @param {string[]} values */
const flags = (flag, values) => values.flatMap((value) => [flag, value]);

/** @param {Joining} joining */
const identity = ({ name, labels }) => [...flags('--host-name', name ? [name] : []), ...flags('--label', labels)];

/** For the plain binary. The shell's own printf keeps the token out of the list of processes. @param {Joining} joining */
export function binaryCommands(joining) {
  const { token, addresses, readable } = joining;
  const agent = ['sluice', 'agent', '--join', addresses.join(), '--token-file', 'sluice.token', ...identity(joining), ...flags('--allow-read', readable)];
  return [
    `(umask 077; printf '%s\\n' ${forShell(token)} > sluice.token)`,
    agent.map(forShell).join(' '),
  ].join('\n');
}

/** For the deb and rpm packages. It is one list, so that no later line is read as sudo's password. @param {Joining} joining */
export function packageCommands(joining) {
  const { token, addresses, readable } = joining;
  const settings = [
    `JOIN=${addresses.join()}`, // the unit does not split it
    setting('ARGS', identity(joining)),
    setting('ALLOW', flags('--allow-read', readable)),
  ];
  return [
    `printf '%s\\n' ${forShell(token)} | sudo sh -c 'umask 077; cat > /etc/sluice/token'`,
    `printf '%s\\n' ${settings.map(forShell).join(' ')} | sudo tee /etc/sluice/edge.env`,
    'sudo systemctl enable sluice-edge',
    'sudo systemctl restart sluice-edge',
  ].join(' &&\n');
}
