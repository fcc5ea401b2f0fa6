/** A person as a launch or a roster describes them. */
import { z } from 'zod';
import { DisplayName, Email } from '../identity/users/user-input.js';

export interface PlatformPerson {
  /** The platform's id of the person. Nothing else identifies them. */
  subject: string;
  role: 'student' | 'staff' | 'other';
  displayName: string | null;
  email: string | null;
  username: string | null;
}

/** Moodle sends some ids as numbers. */
export const PlatformId = z.union([z.string().min(1).max(255), z.int().transform(String)]);

/** A platform's privacy settings may withhold each of these, and Moodle then sends empty ones. */
export const Profile = z.object({
  name: DisplayName.nullable().catch(null),
  email: Email.nullable().catch(null),
});
export const Username = z.string().min(1).max(255).toLowerCase().nullable().catch(null);

/** Roles in the course. Moodle's rosters use the short names; roles in the institution have other prefixes. */
const COURSE_ROLE = /^(?:http:\/\/purl\.imsglobal\.org\/vocab\/lis\/v2\/membership[#/])?(\w+)(?:#\w+)?$/;
const ADMINISTRATOR = /person#Administrator$/;

export function roleOf(roles: readonly string[]): PlatformPerson['role'] {
  const inCourse = roles.map((role) => COURSE_ROLE.exec(role)?.[1]?.toLowerCase());
  if (inCourse.includes('instructor') || inCourse.includes('contentdeveloper')) return 'staff';
  if (inCourse.includes('learner')) return 'student';
  return roles.some((role) => ADMINISTRATOR.test(role)) ? 'staff' : 'other';
}

export const labelOf = ({ displayName, email, username, subject }: PlatformPerson): string =>
  displayName ?? email ?? username ?? subject;
