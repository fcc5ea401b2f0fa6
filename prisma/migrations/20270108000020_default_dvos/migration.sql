-- The default kind of new sites is linux. A site that has users keeps mol, on which its scripts and templates rely.
INSERT INTO setting (key, value) SELECT 'site.defaultDvos', '"mol"' WHERE EXISTS (SELECT FROM app_user);
